// node held_output.js CHROMIUM URL tests that an output box that is in use takes no update.
'use strict';
const assert = require('node:assert/strict');
const {run, selection, withWord, warns, recovers} = require('./site.js');

const box = page => page.locator('.box').first();
const held = page => page.getByText('This box is held');
const waiting = page => page.getByText(/Newer output is waiting/);
const place = (page, word) => withWord(page, 'main', word, range => range.getBoundingClientRect().toJSON());

async function open(site, path = 'job?key=k', viewport = {width: 1280, height: 800}) {
  const page = await site.open(path);
  await page.setViewportSize(viewport);
  return page;
}

// scrollsTo waits until the first box has come to rest at the given offset from its end.
async function scrollsTo(page, offset) {
  while (await box(page).evaluate(e => e.scrollTop) !== offset) await new Promise(resolve => setTimeout(resolve, 20));
}

async function wheel(page, offset) {
  await box(page).hover();
  await page.mouse.wheel(0, offset - await box(page).evaluate(e => e.scrollTop));
  await scrollsTo(page, offset);
}

// drag moves the mouse from the start of one word to the end of another, and leaves its button down.
async function drag(page, first, last) {
  const from = await place(page, first), to = await place(page, last);
  await page.mouse.move(from.left + 1, from.top + 5);
  await page.mouse.down();
  await page.mouse.move(to.right - 1, to.top + 5, {steps: 3});
}

// remember returns a check that the first box has kept its text and selection, and that word has
// kept its place in the window.
async function remember(page, word) {
  const pre = await page.locator('pre.output').first().elementHandle();
  const text = await pre.textContent(), selected = await selection(page), {top} = await place(page, word);

  return async () => {
    assert.ok(await pre.evaluate(e => e.isConnected), 'the box is gone');
    assert.ok(await pre.textContent() === text, 'the text has changed');
    assert.equal(await selection(page), selected);
    const now = await place(page, word);
    assert.ok(Math.abs(now.top - top) <= 1, `the text has moved from ${top} to ${now.top}`);
  };
}

async function showsLast(page, word) {
  const shown = page.locator('.box', {hasText: word});
  await shown.waitFor();
  const {y, height} = await shown.boundingBox(), {top} = await place(page, word);
  assert.ok(y < top && top < Math.min(y + height, page.viewportSize().height), 'the box does not follow the end of the output');
}

async function restart(site, outcome, text) {
  for (const [action, argument] of [['end-run', outcome], ['start-run'], ['print-text', text]]) await site.change(action, argument);
}

// The snapshot is almost full at first, so the action "print" pushes old lines out of it.
run({
  async follows(site) {
    const page = await open(site);
    const leaveAlone = () => {}, click = () => box(page).click(), upAndBack = async () => { await wheel(page, -200); await wheel(page, 0); };
    for (const [touch, last] of [[leaveAlone, 'row-114'], [click, 'row-129'], [upAndBack, 'row-144']]) {
      await touch();
      await site.change('print');
      await showsLast(page, last);
    }
    await site.change('end-run', 'failed');
    assert.match(await page.locator('pre.output').innerText(), /gave up$/);
    assert.equal(await page.getByRole('button').count(), 0);
  },

  async dragAtTheEnd(site) {
    const page = await open(site);
    await drag(page, 'row-098', 'row-099');
    const isKept = await remember(page, 'row-099');
    await site.change('print-text', 'more\n'.repeat(29) + 'final\n');
    await page.mouse.up();
    await isKept();
    assert.equal(await waiting(page).count(), 1);
    assert.doesNotMatch(await page.locator('section.output').innerText(), /paused/i);

    await page.getByRole('button').click();
    await showsLast(page, 'final');
  },

  async buttonDown(site) {
    const page = await open(site);
    await box(page).hover();
    await page.mouse.down();
    const isKept = await remember(page, 'row-099');
    await site.change('print-text', 'one\n');
    await page.mouse.up();
    await site.change('print-text', 'two\n');
    await isKept();

    await page.reload();
    await showsLast(page, 'two');
  },

  async readOnByKeyboard(site) {
    const page = await open(site);
    while (!await box(page).evaluate(e => e === document.activeElement)) await page.keyboard.press('Tab');
    await page.keyboard.press('Home');
    await scrollsTo(page, await box(page).evaluate(e => e.clientHeight - e.scrollHeight));
    const isKept = await remember(page, 'row-000');
    await restart(site, 'stopped', 'second run\n');
    await isKept();

    await page.keyboard.press('End');
    await scrollsTo(page, 0);
    await site.change('print-text', 'goes on\n');
    assert.match(await box(page).textContent(), /row-099/);
    const heading = text => page.locator('section', {hasText: text}).locator('h2').innerText();
    assert.match(await heading('row-099'), /^Earlier output of the run that started .* on web-2$/);
    assert.equal(await heading('second run'), 'Output so far');
    assert.match(await held(page).innerText(), /A later run's output is below/);

    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByText('row-099').waitFor({state: 'detached'});
    assert.match(await page.evaluate(() => document.activeElement.textContent), /^second run/);
  },

  async runLeavesThePage(site) {
    const page = await open(site);
    await wheel(page, -400);
    const isKept = await remember(page, 'row-085');
    for (const [action, argument] of [['print'], ['end-run', 'succeeded'], ['start-run'], ['succeed', 'report']]) await site.change(action, argument);
    await isKept();
    assert.match(await held(page).innerText(), /^This box is held\. The run may have printed more\. Close/);

    await held(page).getByRole('link', {name: 'Run details'}).click();
    await page.locator('.whole', {hasText: 'row-114'}).waitFor();
  },

  async olderRunInAnotherSlot(site) {
    for (const [action, argument] of [['end-run', 'succeeded'], ['start-two-slots'], ['print']]) await site.awaitPoll(await site.do(action, argument));
    const page = await open(site, undefined, {width: 1280, height: 1000});
    await drag(page, 'row-013', 'row-014');
    await page.mouse.up();
    await site.change('end-run', 'succeeded');

    assert.equal(await page.locator('.box', {hasText: 'older run'}).count(), 1);
    assert.doesNotMatch(await held(page).innerText(), /below|no newer/);

    await held(page).getByRole('link', {name: 'Run details'}).click();
    await page.locator('.whole', {hasText: 'row-014'}).waitFor();
  },

  // The excerpt of the failed run equals the end of the held text, although the run printed more.
  async repeatedLines(site) {
    await site.awaitPoll(await site.do('print-text', 'gave up\n'.repeat(10)));
    const page = await open(site);
    await wheel(page, -400);
    await site.change('end-run', 'failed');
    assert.match(await held(page).innerText(), /may have printed more.*Show all \d+ stored lines/s);
  },

  async longLine(site) {
    await site.awaitPoll(await site.do('fail-with-long-line', 'report'));
    const page = await open(site, 'job?key=report', {width: 320, height: 800});
    const {height} = await box(page).boundingBox();
    assert.ok(height < 500, `the box is ${height} px tall`);
    await showsLast(page, 'gave up');

    await wheel(page, -400);
    await site.change('fail', 'report');
    assert.equal(await held(page).count(), 1);
    await scrollsTo(page, -400);
  },

  async brushedWallDisplay(site) {
    const page = await open(site, undefined, {width: 1280, height: 1000});
    await wheel(page, -40);
    await site.change('end-run', 'stopped');
    assert.match(await page.locator('.lead').innerText(), /Was stopped/);

    for (const text of ['second run', 'third run']) {
      await site.change('start-run');
      await site.change('print-text', 'line\n'.repeat(30) + text);
      await showsLast(page, text);
      await site.change('end-run', 'stopped');
    }
    assert.equal(await held(page).count(), 1);
  },

  // In the next two scenarios the page is too short to scroll, so only blank space can keep the box
  // in its place.
  async contentAboveShrinks(site) {
    for (const [action, argument] of [['end-run', 'failed'], ['start-run'], ['print-text', 'second run\n']]) await site.awaitPoll(await site.do(action, argument));
    const page = await open(site, undefined, {width: 390, height: 3000});
    await drag(page, 'second run', 'second run');
    await page.mouse.up();
    const {top} = await place(page, 'second run');

    await site.change('end-run', 'succeeded');
    assert.ok(Math.abs((await place(page, 'second run')).top - top) <= 1, 'the text has moved');
  },

  async contentAboveGrows(site) {
    const page = await open(site, undefined, {width: 390, height: 3000});
    await wheel(page, -400);
    const isKept = await remember(page, 'row-085');
    await site.change('pause', 'k');
    await isKept();
  },

  async startsInvisibly(site) {
    for (const [action, argument] of [['end-run', 'succeeded'], ['start-run'], ['print-text', '\x1b[2J\n']]) await site.awaitPoll(await site.do(action, argument));
    const page = await open(site);
    assert.match(await box(page).innerText(), /no visible characters/);
    await site.change('print-text', 'first words\n');
    await showsLast(page, 'first words');
    assert.doesNotMatch(await box(page).innerText(), /no visible characters/);
  },

  async pausedMemberAppearsAbove(site) {
    await site.awaitPoll(await site.do('fail', 'tenants/acme'));
    const page = await open(site, 'job?key=tenants/*', {width: 390, height: 3000});
    await drag(page, 'gave up', 'gave up');
    await page.mouse.up();
    const isKept = await remember(page, 'gave up');
    await site.change('pause', 'tenants/globex');
    await page.getByRole('link', {name: 'tenants/globex'}).waitFor();
    await isKept();
  },

  async runPage(site) {
    await site.awaitPoll(await site.do('end-run', 'succeeded'));
    const page = await open(site);
    await page.getByRole('link', {name: 'Run details'}).click();
    await page.waitForURL('**/run?*');
    await page.mouse.wheel(0, 600);
    while (await page.evaluate('scrollY') < 600) await new Promise(resolve => setTimeout(resolve, 20));
    const isKept = await remember(page, 'row-020');

    await site.change('delete-snapshots');
    await isKept();
    assert.equal(await held(page).count(), 1);
    assert.equal(await waiting(page).count(), 0);

    await page.getByRole('button').click();
    await box(page).waitFor({state: 'detached'});
  },

  async selectedFailure(site) {
    await site.awaitPoll(await site.do('fail', 'report'));
    const page = await open(site, 'job?key=report'), link = page.locator('section.output').first().getByRole('link', {name: 'Run details'});
    const target = await link.getAttribute('href');
    await drag(page, 'wide', 'gave up');
    await page.mouse.up();
    const isKept = await remember(page, 'gave up');

    for (const [key, isHeld] of [['job-01', 0], ['report', 1]]) {
      await site.change('fail', key);
      await isKept();
      assert.equal(await link.getAttribute('href'), target);
      assert.deepEqual([await waiting(page).count(), await held(page).count()], [0, isHeld]);
    }
  },

  async warnsWhileHeld(site) {
    const page = await open(site, undefined, {width: 1000, height: 400});
    await wheel(page, -400);
    await site.change('end-run', 'failed');

    for (const [part, problem] of [['store', 'The store is unavailable'], ['server', 'This page is out of date']]) {
      await page.evaluate('scrollTo(0, 0)');
      const isKept = await remember(page, 'row-085');
      await site.do('stop-' + part);
      await site.context.clock.fastForward(30000);
      await page.getByRole('alert').getByText(problem).waitFor();
      await isKept();

      await warns(page, problem);
      await site.do('start-' + part);
      await site.context.clock.fastForward(5000);
      await recovers(page);
      assert.match(await box(page).textContent(), /^row-000/);
    }
  },

  async withoutJavaScript(site) {
    const page = await site.context.browser().newPage({javaScriptEnabled: false});
    await page.goto(site.url + 'job?key=k');
    await showsLast(page, 'row-099');
    assert.equal(await page.locator('button').count(), 0);
    await page.close();
  },
});
