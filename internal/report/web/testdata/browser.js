// node browser.js CHROMIUM URL RUN [DIR] tests the page in Chromium, and saves screenshots in DIR.
'use strict';
const {chromium} = require('playwright-core');
const axe = require('axe-core').source;
const [executablePath, url, run, folder] = process.argv.slice(2);
const wrong = [];
const patience = 120000;

// open returns a tab without live updates, which would replace the page's elements during a check.
async function open(browser, options) {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(patience);
  page.on('pageerror', e => wrong.push(`${page.url()}: ${e}`));
  page.on('console', m => m.type() === 'error' && wrong.push(`${page.url()}: ${m.text()}`));
  await page.route('**/events', () => {});
  return page;
}

// look checks a page for horizontal overflow and serious accessibility violations.
async function look(page, name, width, colorScheme) {
  await page.setViewportSize({width, height: 900});
  await page.emulateMedia({colorScheme});
  if (folder) await page.screenshot({path: `${folder}/${name}-${width}-${colorScheme}.png`, fullPage: true});
  const wide = await page.evaluate('document.documentElement.scrollWidth');
  if (wide > width) wrong.push(`${name} is ${wide} px wide on a screen of ${width}`);
  // Describing the thousands of elements that pass would take most of the time.
  for (const v of await page.evaluate('axe.run({resultTypes: ["violations"]}).then(r => r.violations)')) {
    if (['serious', 'critical'].includes(v.impact)) wrong.push(`${name}, ${width}, ${colorScheme}: ${v.help}: ${v.nodes.slice(0, 3).map(n => n.html + n.failureSummary).join('\n')}`);
  }
}

async function says(page, what, text) {
  await page.getByText(text).first().waitFor({timeout: patience}).catch(() => wrong.push(`${what}: the page does not say "${text}"`));
}

// use searches and navigates by keyboard.
async function use(browser) {
  const page = await open(browser);
  await page.goto(url);
  await page.keyboard.press('/');
  await page.keyboard.type('backup');
  await page.locator('tbody tr').nth(1).waitFor({state: 'detached'}).catch(() => wrong.push('the search does not find one job'));
  if (await page.evaluate('document.activeElement.value') !== 'backup') wrong.push('the search lost its focus');
  await page.goto(url);
  await page.focus('tbody th a');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowRight');
  if (await page.locator('#tip').isHidden()) wrong.push('a run that was reached by keys is not explained');
}

// watch keeps a page open while a job fails, and the store dies and recovers.
async function watch(browser) {
  const page = await browser.newPage(), live = new URL('/live/', url).href;
  page.setDefaultTimeout(patience);
  await page.goto(live);
  for (const [event, text] of [['news', 'fresh-trouble needs attention'], ['die', 'The store is unavailable'], ['recover', 'fresh-trouble needs attention']]) {
    await page.request.get(live + event);
    await says(page, `after ${event}`, text);
  }
}

// readOutput scrolls up in a running job's output, and expects to stay there when a new snapshot arrives.
async function readOutput(browser) {
  const page = await browser.newPage({viewport: {width: 380, height: 900}}), base = new URL('/output/', url).href;
  page.setDefaultTimeout(patience);
  await page.goto(base + 'job?key=k');
  await page.evaluate(() => { document.querySelector('.tail').scrollTop = -100; });
  await page.request.get(base + 'print');
  await says(page, 'after a new snapshot', 'waiting for <table> orders');
  if (await page.evaluate(() => document.querySelector('.tail').scrollTop) !== -100) wrong.push('a refresh scrolled the output');
  if (await page.evaluate(() => document.documentElement.scrollWidth) > 380) wrong.push('the output is wider than a phone');
  await page.close();
}

async function main() {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']});
  const watched = Promise.all([watch(browser), readOutput(browser)]); // run concurrently, because they mostly wait for polls
  const page = await open(browser, {bypassCSP: true, reducedMotion: 'reduce'}); // the CSP would block the injected axe script
  for (const [name, path] of [['overview', ''], ['hosts', '?by=host'], ['job', 'job?key=search-index'], ['run', run], ['incident', '../../incident/job']]) {
    await page.goto(url + path);
    await page.evaluate(axe);
    for (const [width, scheme] of [[380, 'dark'], [1280, 'light'], [1600, 'dark']]) await look(page, name, width, scheme);
  }
  const plain = await open(browser, {javaScriptEnabled: false});
  await plain.goto(url);
  await says(plain, 'without script', '3 jobs need attention');
  await use(browser);
  await watched;
  await browser.close();
  if (wrong.length) throw new Error(wrong.join('\n'));
}

main().catch(e => { console.error(e.message); process.exit(1); });
