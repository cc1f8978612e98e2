// node layout.js CHROMIUM URL tests that nothing is cut off, covered or broken in a misleading place.
'use strict';
const assert = require('node:assert/strict');
const {run, selection} = require('./site.js');

const atWidths = async (page, widths, check) => {
  for (const width of widths) {
    await page.setViewportSize({width, height: 800});
    await check(width);
  }
};

const cutOff = locator => locator.evaluateAll(all => all.filter(e => e.scrollWidth > e.clientWidth).map(e => e.textContent));

// covered returns the elements that would not receive a tap near their top or bottom.
const covered = locator => locator.evaluateAll(all => all.filter(e => {
  e.scrollIntoView({block: 'center'});
  return [...e.getClientRects()].some(r => [r.top + 1, r.bottom - 1].some(y =>
    [r.left + 6, r.right - 6].some(x => !e.contains(document.elementFromPoint(x, y)))));
}).map(e => e.textContent));

// brokenOptions runs in the page. It returns the options in e that are on two lines.
function brokenOptions(e) {
  const texts = document.createTreeWalker(e, NodeFilter.SHOW_TEXT), range = new Range(), broken = [];
  while (texts.nextNode()) {
    for (const match of texts.currentNode.data.matchAll(/\B-[a-z-]+/g)) {
      range.setStart(texts.currentNode, match.index);
      range.setEnd(texts.currentNode, match.index + match[0].length);
      if (new Set([...range.getClientRects()].map(r => r.top)).size > 1) broken.push(match[0]);
    }
  }
  return broken;
}

run({
  async busyHost(site) {
    for (const key of ['supplier-invoices-europe', 'product-images-thumbnails']) await site.awaitPoll(await site.do('hold', key));
    const page = await site.open('?by=host');
    await page.getByText('product-images-thumbnails, supplier-invoices-europe').waitFor();
    await atWidths(page, [390, 1280], async () => assert.deepEqual(await cutOff(page.locator('.host p')), []));
  },

  async heldBoxOnAPhone(site) {
    const page = await site.open('job?key=k');
    await page.setViewportSize({width: 390, height: 800});
    await page.locator('.box').evaluate(e => { e.scrollTop = -200; });
    await site.change('end-run', 'failed');
    await page.getByRole('button', {name: 'Show it'}).waitFor();
    await atWidths(page, [320, 360, 390, 430], async () => assert.deepEqual(await covered(page.locator('.held :is(button, a)')), []));
  },

  async slashSelectsTheOldSearch(site) {
    const page = await site.open('?q=job-07');
    await page.keyboard.press('/');
    await page.keyboard.type('report');
    assert.equal(await page.getByRole('searchbox').inputValue(), 'report');
  },

  async optionsStayWhole(site) {
    await site.awaitPoll(await site.do('interrupt', 'report'));
    const page = await site.open('job?key=report'), widths = Array.from({length: 23}, (_, i) => 320 + 5 * i);
    await atWidths(page, widths, async width => {
      assert.deepEqual(await page.locator('main').evaluate(brokenOptions), [], `at ${width} px`);
      assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
    });

    await page.locator('pre', {hasText: 'lockrun done'}).getByText('--run-id').click({clickCount: 3});
    assert.equal((await selection(page)).trim(), 'lockrun done report --run-id payroll');
  },

  async runIDs(site) {
    const id = 'settlement-'.repeat(10);
    await site.awaitPoll(await site.do('mark', id));
    const overview = await site.open(''), job = await site.open('job?key=report');

    await atWidths(overview, [390, 1280], async () => assert.deepEqual(await cutOff(overview.locator('.state', {hasText: id})), []));
    await atWidths(job, [320, 390, 600, 821, 1280], async width => {
      assert.ok(await job.locator('.runs').getByText(id).isVisible());
      assert.deepEqual(await cutOff(job.locator('.runs').getByText(id)), []);
      assert.equal(await job.evaluate('document.documentElement.scrollWidth'), width);
    });
  },

  async members(site) {
    for (const key of ['tenants/acme', 'tenants/acorn', 'tenants/globex']) await site.awaitPoll(await site.do('fail', key));
    const overview = await site.open('?q=/ac'), group = await site.open('job?key=tenants/*');

    for (const [page, links, count] of [[overview, '.found a', 2], [group, '.members a', 6]]) {
      assert.equal(await page.locator(links).count(), count);
      await atWidths(page, [390, 1280], async width => {
        assert.deepEqual(await covered(page.locator(links)), []);
        assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
      });
    }

    await overview.getByRole('link', {name: 'tenants/acorn', exact: true}).focus();
    await site.change('succeed', 'tenants/acorn');
    await overview.getByText('tenants/acorn is healthy').waitFor();
    assert.equal(await overview.evaluate('document.activeElement.textContent'), 'tenants/acorn');
    assert.equal(await overview.getByRole('searchbox').inputValue(), '/ac');
  },

  async membersWithoutJavaScript(site) {
    await site.awaitPoll(await site.do('fail', 'tenants/acme'));
    const page = await site.context.browser().newPage({javaScriptEnabled: false});
    await page.goto(site.url);
    await page.getByRole('searchbox').fill('acme');
    await page.keyboard.press('Enter');
    await page.waitForURL('**/?q=acme');
    await page.getByRole('link', {name: 'tenants/acme', exact: true}).click();
    await page.locator('.members').getByRole('link', {name: 'Run details'}).click();
    await page.getByRole('heading', {name: 'tenants/acme failed'}).waitFor();
    await page.close();
  },
});
