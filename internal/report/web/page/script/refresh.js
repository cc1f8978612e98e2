// The page works without its script, which adds live refresh, tooltips and keyboard navigation. The
// server joins the files of this directory into script.js, starting with this one.
'use strict';
const $ = (s, e = document) => e.querySelector(s);
const tip = $('#tip'), hair = $('#hair'), warning = $('#warning');

// Freshness. Each response states how long its data counts as current. If that time passes without
// another response, whatever the cause, the page shows the warning that came with the data.

const refreshTimeout = 30000;

// stopwatch returns a function that reports the milliseconds since it was started. It reads both
// clocks, because the monotonic one stops while a laptop sleeps, and the other can be set back.
function stopwatch(elapsed = 0) {
  const monotonic = performance.now(), wall = Date.now();
  return () => elapsed + Math.max(performance.now() - monotonic, Date.now() - wall);
}

let age = stopwatch(performance.now() - (performance.getEntriesByType('navigation')[0]?.responseStart ?? 0));
const remaining = () => warning.dataset.lifetime - age();

function warn() {
  if (warning.hasChildNodes()) return;
  const {problem, detail, title, icon} = warning.dataset;
  keepPlace(() => warning.append(Object.assign(document.createElement('b'), {textContent: problem + '.'}), ' ' + detail));
  setTab(title, icon);
  for (const e of document.querySelectorAll('[data-stale]')) e.textContent = e.dataset.stale;
}

function setTab(title, icon) {
  if (document.title !== title) document.title = title;
  if ($('link[rel=icon]').getAttribute('href') !== icon) $('link[rel=icon]').setAttribute('href', icon);
}

function checkAge() {
  if (remaining() > 0 || warning.hasChildNodes()) return;
  warn();
  refresh();
}

// Refreshing. The event stream announces each poll of the store. A timer takes over when the stream
// is silent, so the page recovers from any failure of the stream.

let events, refreshTimer, expiryTimer, busy = false, again = false;

function listen() { // a hidden tab uses only the timer, because browsers allow six connections per host
  events?.close();
  if (document.hidden) return;
  events = new EventSource('events');
  events.onmessage = refresh;
}

// setTimers is called after each request rather than from a timer, because browsers throttle
// repeating timers in a hidden tab to one call per minute.
function setTimers() {
  clearTimeout(refreshTimer);
  clearTimeout(expiryTimer);
  const left = remaining(), retryDelay = document.hidden ? 15000 : 5000;
  refreshTimer = setTimeout(() => { listen(); refresh(); }, left > 0 ? Math.max(1000, left / 2) : retryDelay);
  if (left > 0) expiryTimer = setTimeout(checkAge, left + 1);
}

// fetchPage returns the current version of the page, or null. It ignores the status code, because
// lockrun's own error pages are valid versions, while a proxy's login page is not.
async function fetchPage() {
  try {
    const response = await fetch(location.href, {headers: {Accept: 'text/html'}, signal: AbortSignal.timeout(refreshTimeout)});
    const next = new DOMParser().parseFromString(await response.text(), 'text/html');
    return $('#warning[data-lifetime] ~ #tip', next) ? next : null; // a truncated page has no #tip
  } catch {
    return null;
  }
}

// A restarted server has no data until it has read the store, and old data is more useful than none.
const hasData = page => 'hasData' in $('#warning', page).dataset;

// adoptError shows the store's error from a page without data, and keeps this page's data.
function adoptError(next) {
  const note = $('.note', next), own = warning.dataset, {problem} = $('#warning', next).dataset;
  if (!note) return;
  keepPlace(() => $('.note') ? patch($('.note'), note, new Set()) : $('.lead').after(note));
  if (own.problem === problem) return;

  Object.assign(own, {problem, detail: own.asOf, title: own.title.replace(own.problem, problem), lifetime: 0});
  keepPlace(() => warning.replaceChildren());
  warn();
}

async function refresh() {
  copySearchToURL();
  if (busy) { again = true; return; }
  busy = true;
  const sinceRequest = stopwatch(), next = await fetchPage();
  busy = false;

  // A response that was delayed beyond its lifetime must not clear the warning.
  const lifetime = next && +$('#warning', next).dataset.lifetime;
  const isLate = lifetime > 0 && sinceRequest() >= lifetime;
  isUnanswered = !next || isLate || (!hasData(next) && hasData(document));
  if (!isUnanswered) {
    saveUnfiltered(next);
    update(next);
    age = sinceRequest; // last, so that the data also ages if the update throws
  } else if (next && !isLate) {
    adoptError(next);
  } else if (isSearchPending()) {
    warn();
  }
  matchListToSearch();

  setTimers();
  if (again) { again = false; refresh(); }
}

addEventListener('visibilitychange', () => { checkAge(); listen(); if (!document.hidden) refresh(); });
document.addEventListener('freeze', warn); // the tab's title stays visible, but no timer will run
document.addEventListener('resume', refresh);
setInterval(checkAge, 1000); // timers do not count the time that a laptop sleeps
listen();
setTimers();
