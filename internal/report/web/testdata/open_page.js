// node open_page.js CHROMIUM URL tests the refresh of open pages, and their warnings about old
// data.
'use strict';
const assert = require('node:assert/strict');
const {run, start, alert, selection, top, setHidden, select, warns, recovers} = require('./site.js');

run({
  async storeOutage(site) {
    const pages = await site.openAll();
    await site.each(page => select(page, 'main', 'report'));
    await site.do('stop-store');
    await site.each(page => warns(page, 'The store is unavailable'));

    // A screen reader would repeat the warning if a refresh changed it.
    await pages[0].evaluate(() => {
      new MutationObserver(() => { window.changed = true; }).observe(document.querySelector('[role=alert]'), {subtree: true, childList: true, characterData: true});
    });
    for (let i = 0; i < 3; i++) await pages[0].waitForResponse(site.url);
    assert.equal(await pages[0].evaluate(() => window.changed), undefined);

    await site.do('start-store');
    await site.each(recovers);
    assert.deepEqual(await site.each(selection), ['report', 'report', 'report']);
  },

  async frozenServer(site) {
    await site.openAll();
    await site.do('freeze-server');
    await site.context.clock.fastForward(30000);
    await site.each(page => warns(page, 'This page is out of date'));
    await site.do('thaw-server');
    await site.each(recovers);
  },

  async restartBehindProxy(site) {
    const [overview] = await site.openAll();
    await site.do('stop-server');
    const refused = site.each(page => page.waitForResponse(r => r.url().endsWith('/events') && r.status() === 502));
    await site.context.clock.fastForward(30000);
    await refused;
    await site.each(page => warns(page, 'This page is out of date'));

    const reconnected = site.each(page => page.waitForResponse(r => r.url().endsWith('/events') && r.ok()));
    await site.do('start-server');
    await site.context.clock.fastForward(5000);
    await site.each(recovers);
    await site.context.clock.fastForward(5000);
    await reconnected;
    await site.change('fail', 'report');
    assert.match(await overview.title(), /report needs attention/);
  },

  async restartWithoutStore(site) {
    const old = await site.open('job?key=report');
    for (const action of ['stop-server', 'stop-store', 'start-server']) await site.do(action);
    const page = await site.context.newPage();
    assert.equal((await page.goto(old.url())).status(), 503);
    assert.match(await alert(page).innerText(), /The store is unavailable/);

    const answered = old.waitForResponse(r => r.status() === 503);
    await site.context.clock.fastForward(30000);
    await answered;
    await warns(old, 'The store is unavailable');
    assert.equal(await old.locator('.note').innerText(), await page.locator('.note').innerText());
    assert.doesNotMatch(await alert(old).innerText(), /lockrun serve/);
    assert.equal(await old.locator('h1').innerText(), 'report');

    await site.do('start-store');
    await site.each(recovers);
    assert.equal(await page.locator('h1').innerText(), 'report');
    assert.equal(await old.locator('.note').count(), 0);
  },

  // While a laptop sleeps, only the wall clock advances, and no timer expires.
  async sleep(site) {
    await site.context.clock.pauseAt(start + 3600000);
    const visible = await site.open(''), returning = await site.open('');
    await setHidden(returning, true);
    await site.do('freeze-server');
    await site.context.clock.setSystemTime(start + 7200000);

    await setHidden(returning, false);
    assert.equal(await alert(returning).count(), 1);
    await site.context.clock.runFor(1000);
    await warns(visible, 'This page is out of date');
    await site.do('thaw-server');
    await site.each(recovers);
  },

  // One tab is hidden, and a proxy buffers the event stream of the other.
  async quiet(site) {
    await site.context.clock.pauseAt(start + 3600000);
    await site.context.route('**/events', () => {});
    await site.open('');
    await setHidden(await site.open(''), true);
    await site.each(page => page.evaluate(() => {
      new MutationObserver(() => { window.warned = true; }).observe(document.querySelector('[role=alert]'), {childList: true});
    }));

    for (let i = 0; i < 4; i++) {
      const name = await site.do('succeed', 'report');
      await site.awaitPoll(name);
      await site.context.clock.runFor(15000);
      await site.shows(name);
    }
    assert.deepEqual(await site.each(page => page.evaluate(() => window.warned)), [undefined, undefined]);
  },

  // The failure moves the selected row to the top of the overview, and adds sections to the job's page.
  async selection(site) {
    const [overview, job, run] = await site.openAll();
    await select(overview, 'tbody', 'report');
    await select(job, '.runs tbody', 'web-1');
    await select(run, '.lead', 'web-1');
    for (const action of ['fail', 'succeed']) {
      await site.change(action, 'report');
      assert.deepEqual(await site.each(selection), ['report', 'web-1', 'web-1']);
      assert.equal(await overview.locator('tbody th a').first().innerText(), action === 'fail' ? 'report' : 'k');
    }
  },

  async focus(site) {
    const [overview, job, run] = await site.openAll();
    await overview.getByRole('link', {name: 'job-29'}).first().focus();
    await overview.keyboard.press('ArrowDown');
    await job.locator('.runs td a').first().focus();
    for (let i = 0; i < 3; i++) await job.keyboard.press('ArrowDown');
    await run.getByRole('link', {name: 'Previous run'}).focus();

    await site.each(page => page.evaluate(() => { window.focused = document.activeElement; window.href = focused.href; }));
    await site.change('fail', 'report');
    for (const kept of await site.each(page => page.evaluate(() => document.activeElement === focused && focused.href === href))) assert.ok(kept);
  },

  async typing(site) {
    const page = await site.open(''), box = page.getByRole('searchbox');
    await box.pressSequentially('job');
    await box.selectText();
    await site.change('fail', 'report');
    await page.keyboard.type('failed ');
    assert.equal(await box.inputValue(), 'failed ');
    await page.waitForFunction(() => [...document.querySelectorAll('tbody th a')].map(a => a.textContent).join() === 'report');

    await box.clear();
    const input = await site.context.newCDPSession(page);
    await input.send('Input.imeSetComposition', {text: 'に', selectionStart: 1, selectionEnd: 1});
    await site.change('succeed', 'report');
    await input.send('Input.imeSetComposition', {text: 'にほん', selectionStart: 3, selectionEnd: 3});
    await input.send('Input.insertText', {text: '日本'});
    assert.equal(await box.inputValue(), '日本');
  },

  async pageScroll(site) {
    const [overview, job, run] = await site.openAll();
    const href = await job.locator('.runs td a').nth(20).getAttribute('href');
    const marks = [overview.locator('th a', {hasText: 'job-20'}), job.locator(`.runs a[href="${href}"]`), run.locator('dl')];
    for (const mark of marks) await mark.evaluate(e => e.scrollIntoView({block: 'center'}));

    const before = await Promise.all(marks.map(top));
    await site.change('fail', 'report');
    (await Promise.all(marks.map(top))).forEach((y, i) => assert.ok(Math.abs(y - before[i]) <= 1, `page ${i} moved from ${before[i]} to ${y}`));
  },

  async sidewaysScroll(site) {
    await site.awaitPoll(await site.do('fail', 'report'));
    const pages = (await site.openAll()).slice(1), output = page => page.locator('pre', {hasText: 'wide wide'});
    for (const page of pages) assert.ok(await output(page).evaluate(e => e.scrollWidth <= e.clientWidth), 'the output does not wrap');

    // A reader's own style sheet can turn wrapping off.
    for (const page of pages) {
      await output(page).evaluate(e => {
        const sheet = new CSSStyleSheet();
        sheet.replaceSync('pre { white-space: pre !important; overflow-x: auto }');
        document.adoptedStyleSheets = [sheet];
        e.scrollLeft = 300;
      });
    }
    await site.change('fail', 'job-01');
    for (const page of pages) assert.equal(await output(page).evaluate(e => e.scrollLeft), 300);
  },

  // Whatever the documents, an update must produce exactly the new one.
  async randomUpdates(site) {
    const page = await site.open('job?key=k');
    assert.equal(await page.evaluate(() => {
      let seed = 7;
      const random = n => (seed = seed * 48271 % 2147483647) % n, pick = all => all[random(all.length)];
      const some = (most, make) => Array.from({length: random(most)}, make).join('');
      const text = () => some(pick([4, 60]), () => pick(['a', 'bb ', '\n', '1.', 'a longer line that repeats itself\n']));
      const html = depth => some(6, () => {
        const tag = pick(['div', 'span']), attribute = pick(['', 'class="x"', `data-key="${random(4)}"`, 'tabindex="0"']);
        return depth && random(3) ? `<${tag} ${attribute}>${html(depth - 1)}</${tag}>` : text();
      });

      const root = document.createElement('div');
      for (let i = 0; i < 500; i++) {
        const next = Object.assign(document.createElement('div'), {innerHTML: html(2)}), want = next.cloneNode(true);
        patch(root, next, new Set([...root.querySelectorAll('*')].filter(() => random(3) === 0)));
        if (!root.isEqualNode(want)) return `got ${root.innerHTML}\nwant ${want.innerHTML}`;
      }
    }), undefined);
  },
});
