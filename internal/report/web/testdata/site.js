// This module runs scenarios in which pages stay open while the store and the server change.
// The browser runs on a fake clock that is years away from the server's, and the scenarios advance
// that clock instead of waiting.
'use strict';
const assert = require('node:assert/strict');
const {chromium} = require('playwright-core');
const [executablePath, origin] = process.argv.slice(2);
const patience = 120000, start = Date.UTC(2001, 0, 1);

// Site is one scenario's server, store and tabs.
class Site {
  constructor(context, name) {
    this.context = context;
    this.url = `${origin}/${name}/`;
  }

  async open(path) {
    const page = await this.context.newPage();
    await page.goto(this.url + path);
    return page;
  }

  // openAll opens the overview, the page of the job "report" and the page of its latest run.
  async openAll() {
    const overview = await this.open(''), job = await this.open('job?key=report');
    return [overview, job, await this.open(await job.locator('.runs td a').first().getAttribute('href'))];
  }

  each(check) { return Promise.all(this.context.pages().map(check)); }

  // do returns the name that the store has from the next poll on.
  async do(action, key = '') {
    return (await this.context.request.get(`${this.url}do?action=${action}&key=${encodeURIComponent(key)}`)).text();
  }

  shows(name) { return this.each(page => page.locator('.store').getByText(name, {exact: true}).waitFor()); }

  // change performs an action, and waits until every tab shows its result.
  async change(action, key) { await this.shows(await this.do(action, key)); }

  // awaitPoll waits until the server has polled the store under the given name.
  async awaitPoll(name) {
    while (!(await (await this.context.request.get(this.url)).text()).includes(`>${name}<`)) {
      await new Promise(resolve => setTimeout(resolve, 50));
    }
  }
}

const alert = page => page.getByRole('alert').filter({hasText: /./});
const tab = page => page.evaluate(() => [document.title, document.querySelector('link[rel=icon]').getAttribute('href')]);
const selection = page => page.evaluate(() => getSelection().toString());
const top = locator => locator.evaluate(e => e.getBoundingClientRect().top);
const setHidden = (page, hidden) => page.evaluate(value => {
  Object.defineProperty(document, 'hidden', {value, configurable: true});
  document.dispatchEvent(new Event('visibilitychange', {bubbles: true}));
}, hidden);

// findWord runs in the page. It returns the range of the first occurrence of word within root.
function findWord(root, word) {
  const texts = document.createTreeWalker(document.querySelector(root), NodeFilter.SHOW_TEXT), range = new Range();
  while (!texts.currentNode.data?.includes(word)) if (!texts.nextNode()) throw new Error(`${root} lacks ${word}`);
  range.setStart(texts.currentNode, texts.currentNode.data.indexOf(word));
  range.setEnd(texts.currentNode, range.startOffset + word.length);
  return range;
}
const withWord = (page, root, word, use) => page.evaluate(`(${use})((${findWord})(${JSON.stringify(root)}, ${JSON.stringify(word)}))`);
const select = (page, root, word) => withWord(page, root, word, range => { getSelection().empty(); getSelection().addRange(range); });

async function warns(page, problem) {
  await alert(page).filter({hasText: problem}).waitFor();
  assert.match(await alert(page).innerText(), /from \d\d:\d\d:\d\d UTC/);
  const [title, icon] = await tab(page);
  assert.ok(title.startsWith(problem), title);
  assert.match(icon, /^data:image/);
  assert.doesNotMatch(title + await page.locator('body').innerText(), /healthy|\bnow\b/);

  const box = await alert(page).evaluate(e => { scrollTo(0, 1e6); return e.getBoundingClientRect().toJSON(); });
  assert.ok(box.top >= 0 && box.bottom <= page.viewportSize().height, 'the warning has left the viewport');
}

async function recovers(page) {
  await alert(page).waitFor({state: 'detached'});
  assert.doesNotMatch((await tab(page)).join(), /out of date|unavailable|data:/);
}

async function main(scenarios) {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']});
  const wrong = [];

  for (const [name, scenario] of Object.entries(scenarios)) {
    const context = await browser.newContext({viewport: {width: 1000, height: 400}, reducedMotion: 'reduce'});
    context.setDefaultTimeout(patience);
    context.on('weberror', e => wrong.push(`${name}: ${e.error().stack}`));
    context.on('console', m => m.text().includes('Content Security Policy') && wrong.push(`${name}: ${m.text()}`));
    await context.clock.install({time: start});

    await scenario(new Site(context, name)).catch(e => wrong.push(`${name}: ${e.stack}`));
    await context.close();
  }

  await browser.close();
  if (wrong.length) throw new Error(wrong.join('\n'));
}

const run = scenarios => main(scenarios).catch(e => { console.error(e.message); process.exit(1); });

module.exports = {run, start, alert, selection, top, setHidden, withWord, select, warns, recovers};
