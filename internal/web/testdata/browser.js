// node browser.js CHROMIUM URL RUN [FOLDER]: looks at the page as people do. With FOLDER it leaves pictures there.
'use strict';
const {chromium} = require('playwright-core');
const axe = require('axe-core').source;
const [executablePath, url, run, folder] = process.argv.slice(2);
const wrong = [];

// look opens a page, and notes what is wrong with it for any reader.
async function look(browser, name, path, width, colorScheme) {
  const page = await browser.newPage({viewport: {width, height: 900}, colorScheme, bypassCSP: true}); // axe is not part of the page
  page.on('pageerror', e => wrong.push(`${name}: ${e}`));
  page.on('console', m => m.type() === 'error' && wrong.push(`${name}: ${m.text()}`));
  await page.goto(url + path);
  if (folder) await page.screenshot({path: `${folder}/${name}-${width}-${colorScheme}.png`, fullPage: true});
  const wide = await page.evaluate('document.documentElement.scrollWidth');
  if (wide > width) wrong.push(`${name} is ${wide} px wide on a screen of ${width}`);
  await page.evaluate(axe);
  for (const v of (await page.evaluate('axe.run()')).violations) {
    if (['serious', 'critical'].includes(v.impact)) wrong.push(`${name}, ${width}, ${colorScheme}: ${v.help}: ${v.nodes.slice(0, 3).map(n => n.html + n.failureSummary).join('\n')}`);
  }
  await page.close();
}

async function says(page, what, text, timeout = 12000) {
  await page.getByText(text).first().waitFor({timeout}).catch(() => wrong.push(`${what}: the page does not say "${text}"`));
}

// use searches and navigates by keyboard, then watches the page while a job fails and the store dies and recovers.
async function use(browser) {
  const page = await browser.newPage({viewport: {width: 1280, height: 900}});
  page.on('console', m => m.text().includes('Content Security Policy') && wrong.push(m.text()));
  await page.goto(url);
  await page.keyboard.press('/');
  await page.keyboard.type('backup');
  await page.locator('tbody tr').nth(1).waitFor({state: 'detached', timeout: 12000}).catch(() => wrong.push('the search does not find one job'));
  if (await page.evaluate('document.activeElement.value') !== 'backup') wrong.push('the search lost its focus');
  await page.goto(url);
  await page.focus('tbody th a');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowDown');
  await page.keyboard.press('ArrowRight');
  if (await page.locator('#tip').isHidden()) wrong.push('a run that was reached by keys is not explained');
  await page.request.get(url + 'test/news');
  await says(page, 'after a failure', 'fresh-trouble');
  await page.request.get(url + 'test/die');
  await says(page, 'of a dead store', 'The store does not answer');
  await page.request.get(url + 'test/live');
  await says(page, 'of a store that is back', 'jobs need a look');
}

async function main() {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']});
  for (const [name, path] of [['overview', ''], ['hosts', '?by=host'], ['job', 'job?key=settlement'], ['run', run]]) {
    for (const [width, scheme] of [[380, 'dark'], [1280, 'light'], [1600, 'dark']]) await look(browser, name, path, width, scheme);
  }
  const plain = await browser.newPage({javaScriptEnabled: false});
  await plain.goto(url);
  await says(plain, 'without script', '3 jobs need a look');
  await use(browser);
  await browser.close();
  if (wrong.length) throw new Error(wrong.join('\n'));
}

main().catch(e => { console.error(e.message); process.exit(1); });
