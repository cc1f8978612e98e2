// node controls.js CHROMIUM URL tests the search box, the keyboard, suggested commands and phones.
'use strict';
const assert = require('node:assert/strict');
const {run, withWord, alert, warns} = require('./site.js');

const names = page => page.locator('tbody th > a').allInnerTexts();
const lists = (page, want) => page.waitForFunction(want => [...document.querySelectorAll('tbody th > a')].map(a => a.textContent).join() === want, want);

run({
  async escape(site) {
    await site.awaitPoll(await site.do('fail', 'report'));
    const page = await site.open(''), all = (await names(page)).join();
    await page.keyboard.press('/');
    await page.keyboard.type('job-07');
    await lists(page, 'job-07');

    await page.keyboard.press('Escape');
    assert.equal(await page.getByRole('searchbox').inputValue(), '');
    await lists(page, all);
    assert.equal(page.url(), site.url);
  },

  async searchWithoutServer(site) {
    const page = await site.open('');
    await site.do('stop-server');
    await site.context.clock.pauseAt(await page.evaluate('Date.now()') + 5000);
    await page.getByRole('searchbox').fill('report');
    await site.context.clock.runFor(1000);
    await alert(page).waitFor();

    await site.do('start-server');
    await site.context.clock.resume();
    await site.context.clock.fastForward(15000);
    await lists(page, 'report');
  },

  async searchAfterRestartWithoutStore(site) {
    const page = await site.open(''), all = (await names(page)).join(), list = page.getByRole('table');
    await page.keyboard.press('/');
    await page.keyboard.type('job-0');
    await lists(page, Array.from({length: 10}, (_, i) => 'job-0' + i).join());
    for (const action of ['stop-server', 'stop-store', 'start-server']) await site.do(action);

    for (let i = 0; i < 2; i++) {
      await page.getByRole('searchbox').press('7');
      await list.waitFor({state: 'hidden'});
      await page.getByText('The list is hidden').waitFor();

      await page.keyboard.press('Escape');
      await list.waitFor();
      await lists(page, all);
      await warns(page, 'The store is unavailable');
    }

    await page.getByRole('searchbox').fill('report');
    await list.waitFor({state: 'hidden'});
    await site.do('start-store');
    await site.context.clock.fastForward(5000);
    await list.waitFor();
    await lists(page, 'report');
  },

  async search(site) {
    await site.do('interrupt', 'job-03');
    await site.do('succeed', 'job-03');
    await site.do('succeed', 'tenants/acme');
    await site.do('end-run', 'timeout');
    await site.awaitPoll(await site.do('fail', 'report'));

    const page = await site.open('');
    for (const [text, want] of [['unresolved', 'job-03'], ['acme', 'tenants/*'], ['payroll', 'job-03'], ['timeo', 'k'], ['fail', 'report,k']]) {
      await page.getByRole('searchbox').fill(text);
      await lists(page, want);
    }

    await site.change('fail', 'tenants/acme');
    await lists(page, 'tenants/*,report,k');
    assert.equal(await page.getByRole('searchbox').inputValue(), 'fail');
  },

  async resumeAMemberWithoutJavaScript(site) {
    await site.awaitPoll(await site.do('pause', 'tenants/acme'));
    const page = await site.context.browser().newPage({javaScriptEnabled: false});
    await page.goto(site.url + 'job?key=tenants/*');
    await page.getByRole('link', {name: 'tenants/acme'}).click();
    await page.getByText('lockrun resume tenants/acme').waitFor();
    await page.close();
  },

  async hiddenJobs(site) {
    await site.awaitPoll(await site.do('fail-many'));
    const page = await site.open('');
    assert.equal(await page.locator('.more').innerText(), 'Show the other 41 jobs, of which 9 need attention');

    await page.getByRole('searchbox').fill('broken-48');
    await lists(page, 'broken-48');
    assert.match(await page.locator('.more').innerText(), /^Of the jobs that the search hides, 48 need attention/);
  },

  async commands(site) {
    await site.do('fail', 'report');
    await site.awaitPoll(await site.do('select-store', 'redis://cache/2'));
    const page = await site.open('job?key=report'), command = page.locator('pre', {hasText: 'COMMAND'});
    assert.match(await command.innerText(), /^lockrun -b redis:\/\/cache\/2 --key report/);
    assert.doesNotMatch(await page.content(), /LOCKRUN_BACKEND/);

    await site.awaitPoll(await site.do('select-store', 'redis://jobs:hunter2@cache/2'));
    await page.reload();
    assert.match(await command.innerText(), /^lockrun --key report/);
    assert.match(await page.locator('main').innerText(), /LOCKRUN_BACKEND selects redis:\/\/.*cache\/2/);
    assert.doesNotMatch(await page.content(), /hunter2/);
  },

  async hostsByKeyboard(site) {
    const page = await site.open('?by=host'), focused = () => page.evaluate(() => document.activeElement.closest('tr')?.dataset.key);
    await page.getByRole('link', {name: '30 days'}).focus();
    await page.keyboard.press('Tab');
    assert.equal(await focused(), 'web-1');
    await page.keyboard.press('ArrowDown');
    assert.equal(await focused(), 'web-2');

    await page.keyboard.press('ArrowRight');
    assert.ok(await page.evaluate(() => document.activeElement.matches('.lane a')));
    await page.keyboard.press('Enter');
    await page.waitForURL('**/job?key=k');
  },

  async narrowRunsTable(site) {
    await site.awaitPoll(await site.do('fail-with-long-line', 'report'));
    const page = await site.open('job?key=report');
    await page.setViewportSize({width: 320, height: 800});

    assert.equal(await withWord(page, '.runs', 'jobs-7d9f4-x2klp', range => range.getClientRects().length), 1, 'the host name wraps');
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 320);
  },

  async phone(site) {
    for (const key of ['report', 'tenants/globex']) await site.do('fail-with-long-names', key);
    await site.awaitPoll(await site.do('succeed', 'tenants/acme'));
    const pages = [...await site.openAll(), await site.open('?by=host'), await site.open('job?key=tenants/*')], wrong = [];

    for (const page of pages) {
      await page.setViewportSize({width: 390, height: 800});
      const width = await page.evaluate('document.documentElement.scrollWidth');
      if (width > 390) wrong.push(`${page.url()} is ${width} px wide`);

      const small = await page.locator('.pick a, input[type=search], tbody th a, .runs a, .up a, .steps a')
        .evaluateAll(all => all.filter(e => e.getBoundingClientRect().height < 44).map(e => e.outerHTML));
      if (small.length) wrong.push(`${page.url()}: too small to tap: ${small[0]}`);
    }

    for (const key of ['tenants/acme', 'tenants/globex']) {
      if (!await pages.at(-1).locator('.runs').getByText(key).isVisible()) wrong.push(`the run of ${key} has no key`);
    }
    assert.deepEqual(wrong, []);
  },
});
