// node page.js CHROMIUM SAMPLES FILE URL... refreshes the pages alternately, and writes the median
// time of each to FILE, in nanoseconds.
'use strict';
const fs = require('node:fs');
const {chromium} = require('playwright-core');
const [executablePath, samples, file, ...urls] = process.argv.slice(2);

// nextPoll waits until the server has read the store again, so that a refresh has something to change.
async function nextPoll(url) {
  for await (const chunk of (await fetch(new URL('events', url))).body) {
    if (Buffer.from(chunk).includes('data:')) return;
  }
  throw new Error(`${url}: the event stream has ended`);
}

// timeRefresh runs in the page. It omits the idle time before the next frame, which is random.
async function timeRefresh() {
  const readAt = () => document.querySelector('.asof').textContent;
  const before = readAt(), began = performance.now();
  await refresh();
  document.body.getBoundingClientRect(); // forces the layout
  const updated = performance.now();
  await new Promise(requestAnimationFrame);
  const idle = performance.now() - updated;
  await new Promise(resolve => setTimeout(resolve));
  if (readAt() === before) throw new Error('the refresh has not changed the page');
  return performance.now() - began - idle;
}

async function main() {
  const browser = await chromium.launch({executablePath, args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync']});
  const sides = [];
  for (const url of urls) {
    const page = await browser.newPage();
    await page.addInitScript(() => { // only this script may start a refresh
      window.EventSource = class { close() {} };
      window.setTimeout = (set => (f, delay) => delay ? 0 : set(f))(setTimeout);
      window.setInterval = () => 0;
    });
    await nextPoll(url);
    await page.goto(url, {timeout: 120000});
    sides.push({page, times: []});
  }

  for (let i = 0; i < samples; i++) {
    await Promise.all(urls.map(nextPoll)); // so that one server's polls do not always slow down the other's page
    for (const {page, times} of i % 2 ? sides.toReversed() : sides) times.push(await page.evaluate(timeRefresh));
  }

  await browser.close();
  fs.writeFileSync(file, sides.map(({times}) => Math.round(1e6 * times.sort((a, b) => a - b)[times.length >> 1])).join(' '));
}

main().catch(e => { console.error(e.message); process.exit(1); });
