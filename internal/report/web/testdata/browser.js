// node browser.js CHROMIUM URL RUN [DIR] tests the page in Chromium, and saves screenshots in DIR.
'use strict';
const {chromium} = require('playwright-core');
const axe = require('axe-core').source;
const [executablePath, url, run, folder] = process.argv.slice(2);
const wrong = [];
const patience = 120000;
const screens = [[360, 'dark'], [1280, 'light'], ...folder ? [[360, 'light'], [1280, 'dark']] : []];

// open returns a tab without live updates, which would change the page during a check.
async function open(browser, options) {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(patience);
  page.on('pageerror', e => wrong.push(`${page.url()}: ${e}`));
  page.on('console', m => {
    const isErrorPage = m.location().url === page.url() && m.text().startsWith('Failed to load');
    if (m.type() === 'error' && !isErrorPage) wrong.push(`${page.url()}: ${m.text()}`);
  });
  await page.route('**/events', () => {});
  await page.addInitScript(() => { window.setTimeout = (set => (f, delay) => delay >= 1000 ? 0 : set(f, delay))(setTimeout); window.setInterval = () => 0; });
  return page;
}

// look checks a page for horizontal overflow and serious accessibility violations in the elements
// that match selector.
async function look(page, name, width, colorScheme, selector) {
  await page.setViewportSize({width, height: 900});
  await page.emulateMedia({colorScheme});
  if (folder) await page.screenshot({path: `${folder}/${name}-${width}-${colorScheme}.png`, fullPage: true});
  const wide = await page.evaluate('document.documentElement.scrollWidth');
  if (wide > width) wrong.push(`${name} is ${wide} px wide on a screen of ${width}`);
  // Describing the thousands of elements that pass would take most of the time.
  for (const v of await page.evaluate(s => axe.run(s, {resultTypes: ['violations']}).then(r => r.violations), selector)) {
    if (['serious', 'critical'].includes(v.impact)) wrong.push(`${name}, ${width}, ${colorScheme}: ${v.help}: ${v.nodes.slice(0, 3).map(n => n.html + n.failureSummary).join('\n')}`);
  }
}

// checkAxis checks that no time labels overlap, at the narrowest width of each layout.
async function checkAxis(page, name) {
  for (const width of [360, 821, 901, 1101, 1201, 1501]) {
    await page.setViewportSize({width, height: 900});
    const boxes = await page.locator('.axis text').evaluateAll(all => all.map(e => e.getBoundingClientRect().toJSON()));
    const shown = boxes.filter(box => box.width).sort((a, b) => a.left - b.left);
    if (shown.some((box, i) => i && box.left < shown[i - 1].right)) wrong.push(`${name}, ${width}: time labels overlap`);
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

async function main() {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']});
  const page = await open(browser, {bypassCSP: true, reducedMotion: 'reduce'}); // the CSP would block the injected axe script
  const paths = {
    overview: '', hosts: '?by=host', job: 'job?key=search-index', run, missing: 'nosuch',
    incident: '../../incident/job', output: '../../output/job?key=k', outage: '../../outage/job?key=k',
  };
  for (const [name, path] of Object.entries(paths)) {
    await page.goto(url + path);
    await page.evaluate(axe);
    for (const [width, scheme] of screens) await look(page, name, width, scheme, 'html');
    await page.evaluate('warn()');
    for (const [width, scheme] of screens) await look(page, name + '-stale', width, scheme, '#warning, .lead');
    await checkAxis(page, name);
  }
  const plain = await open(browser, {javaScriptEnabled: false});
  await plain.goto(url);
  await says(plain, 'without script', '3 jobs need attention');
  await use(browser);
  await browser.close();
  if (wrong.length) throw new Error(wrong.join('\n'));
}

main().catch(e => { console.error(e.message); process.exit(1); });
