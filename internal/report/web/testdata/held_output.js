// node held_output.js CHROMIUM URL tests that an output box keeps its text while it is being read.
'use strict';
const assert = require('node:assert/strict');
const {run, selection, withWord, select, warns, recovers} = require('./site.js');

const box = page => page.locator('.tail').first();
const waiting = page => page.getByText('Newer output is waiting');
const position = (page, word) => withWord(page, 'main', word, range => range.getBoundingClientRect().top);
const scroll = (page, top) => box(page).evaluate((e, top) => { e.scrollTop = top; }, top);

// read starts to read the word in the first output box. It returns a check that the box has kept
// its text, and the word its place on the screen.
async function read(page, word, {scrolled, selected}) {
  const pre = await page.locator('pre.output').first().elementHandle(), text = await pre.textContent();
  await pre.evaluate(e => e.closest('[tabindex]').focus());
  if (scrolled) await scroll(page, -400);
  if (selected) await select(page, 'pre.output', word);
  const place = await position(page, word);

  return async () => {
    assert.ok(await pre.evaluate(e => e.isConnected && document.activeElement.contains(e) && document.activeElement !== document.body), 'the box is gone, or has lost the focus');
    assert.equal(await pre.textContent(), text);
    assert.ok(Math.abs(await position(page, word) - place) <= 1, 'the text has moved');
    assert.equal(await selection(page), selected ? word : '');
    assert.equal(await waiting(page).count(), 1);
  };
}

async function showsLast(page, word) {
  await box(page).getByText(word).waitFor();
  const {y, height} = await box(page).boundingBox(), last = await position(page, word);
  assert.ok(y < last && last < y + height, 'the box does not follow the end of the output');
  assert.equal(await waiting(page).count(), 0);
}

// The snapshot is almost full at first, so the action "print" pushes old lines out of it.
run({
  async untouched(site) {
    const page = await site.open('job?key=k');
    for (const last of ['row-114', 'row-129']) {
      await site.change('print');
      await showsLast(page, last);
    }
    await site.change('end-run', 'failed');
    assert.match(await page.locator('pre.output').innerText(), /gave up$/);
    assert.equal(await waiting(page).count(), 0);
  },

  async selectionAtTheEnd(site) {
    const page = await site.open('job?key=k');
    await select(page, '.tail', 'row-099');
    await site.change('print-text', 'one\ntwo\n');
    await showsLast(page, 'two');
    assert.equal(await selection(page), 'row-099');
  },

  async addedLines(site) {
    const page = await site.open('job?key=k');
    await scroll(page, -400);
    const place = await position(page, 'row-085');

    for (const [text, want] of [['10%', /10%$/], ['\r100%\n', /ok\n100%\n$/], ['next\n', /next\n$/]]) {
      await site.change('print-text', text);
      assert.match(await box(page).textContent(), want);
      assert.equal(await position(page, 'row-085'), place);
      if (text.endsWith('\n')) await select(page, '.tail', 'row-085');
    }
    assert.equal(await selection(page), 'row-085');
    assert.equal(await waiting(page).count(), 0);
  },

  async oldLinesLeaveTheStore(site) {
    const page = await site.open('job?key=k');
    await site.change('print');
    const isKept = await read(page, 'row-100', {scrolled: true});
    for (let i = 0; i < 2; i++) {
      await site.change('print');
      await isKept();
    }

    await scroll(page, 0);
    await showsLast(page, 'row-144');
  },

  async runFailsAndRestarts(site) {
    const page = await site.open('job?key=k'), isKept = await read(page, 'row-085', {scrolled: true, selected: true});
    await site.change('end-run', 'timeout');
    await isKept();
    assert.match(await page.locator('.lead').innerText(), /Ran out of time/);

    await site.change('start-run');
    await site.change('print-text', 'second run\n');
    await isKept();
    assert.equal(await page.locator('pre', {hasText: 'second run'}).count(), 1);

    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.locator('pre', {hasText: 'gave up'}).waitFor();
    assert.equal(await waiting(page).count(), 0);
    assert.match(await page.evaluate(() => document.activeElement.textContent.slice(-20)), /gave up$/);
  },

  async nextRunStarts(site) {
    const page = await site.open('job?key=k'), isKept = await read(page, 'row-099', {selected: true});
    for (const [action, argument] of [['end-run', 'stopped'], ['start-run'], ['print-text', 'second run\n']]) await site.change(action, argument);
    await isKept();

    const heading = text => page.locator('section', {hasText: text}).locator('h2').innerText();
    assert.match(await heading('row-099'), /^Earlier output of the run that started .* on web-2$/);
    assert.equal(await heading('second run'), 'Output so far');

    await page.getByRole('button').click();
    await page.getByText('row-099').waitFor({state: 'detached'});
    assert.match(await page.evaluate(() => document.activeElement.textContent), /^second run/);
  },

  async excerpt(site) {
    await site.awaitPoll(await site.do('fail', 'report'));
    const page = await site.open('job?key=report'), isKept = await read(page, 'wide', {selected: true});
    await site.change('fail', 'report');
    await isKept();

    await page.evaluate(() => getSelection().empty());
    await site.change('succeed', 'report');
    assert.equal(await page.locator('pre.output').count(), 0);
  },

  async warnsWhileHeld(site) {
    const page = await site.open('job?key=k'), isKept = await read(page, 'row-085', {scrolled: true});
    await site.change('end-run', 'failed');
    await isKept();

    for (const [part, problem] of [['store', 'The store is unavailable'], ['server', 'This page is out of date']]) {
      await site.do('stop-' + part);
      await site.context.clock.fastForward(30000);
      await warns(page, problem);
      await site.do('start-' + part);
      await site.context.clock.fastForward(5000);
      await recovers(page);
      assert.match(await box(page).textContent(), /^row-000/);
    }
  },
});
