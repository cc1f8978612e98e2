// Tooltip for the element under the pointer or in focus.
let described;
function describe(a) {
  described = a;
  const title = $('title', a);
  if (title) { a.dataset.says = title.textContent; title.remove(); } // suppress the browser's native tooltip
  const [name, what, ...more] = a.dataset.says.split('\n');
  tip.replaceChildren(...[['b', name], ['span', what], ['span', more.join(' ')]].map(([tag, text]) => {
    const e = document.createElement(tag);
    e.textContent = text;
    return e;
  }));
}
function show(a, x, y) {
  describe(a);
  tip.hidden = false;
  tip.style.left = Math.max(8, Math.min(x + 12, innerWidth - tip.offsetWidth - 8)) + 'px';
  tip.style.top = (y + 24 + tip.offsetHeight > innerHeight ? y - tip.offsetHeight - 16 : y + 20) + 'px';
}
function hide() { tip.hidden = hair.hidden = true; }

function point(on, x, y) {
  const a = on?.closest?.('svg a'), axis = $('[data-from]', on?.closest?.('.when, .chart')?.closest('table, section') ?? tip);
  if (a) show(a, x, y); else tip.hidden = true;
  hair.hidden = !axis;
  if (!axis) return;
  const r = axis.getBoundingClientRect(), all = axis.closest('table, section').getBoundingClientRect(), top = Math.max(0, all.top);
  const {from, to} = axis.dataset, t = new Date(1000 * (+from + (x - r.left) / r.width * (to - from)));
  hair.firstChild.textContent = (to - from > 2 * 86400 ? t.toUTCString().slice(5, 12) : '') + t.toISOString().slice(11, 16);
  hair.style.left = x + 'px';
  hair.style.top = top + 'px';
  hair.style.height = Math.min(all.bottom, innerHeight) - top + 'px';
}
addEventListener('pointermove', e => {
  if (e.pointerType !== 'touch') point(e.target, e.clientX, e.clientY);
});
addEventListener('scroll', hide, {passive: true});
addEventListener('focusin', e => {
  const a = e.target.closest('svg a');
  if (!a) { hide(); return; }
  const r = a.getBoundingClientRect();
  show(a, r.left, r.bottom - 12);
});

const rowHandles = 'tbody th > :is(a, b), .runs td a';

// Keyboard navigation: / focuses the search box, the up and down arrows move between rows, and the
// left and right arrows move between the runs of a timeline.
addEventListener('keydown', e => {
  if (e.ctrlKey || e.metaKey || e.altKey) return;
  const typing = e.target.matches('input');
  if (e.key === '/' && !typing) { searchBox()?.focus(); searchBox()?.select(); e.preventDefault(); return; }
  if (e.key === 'Escape' && !e.isComposing) {
    hide();
    if (typing) { e.target.value = ''; e.target.blur(); searchSoon(); }
    return;
  }
  const row = e.target.closest('tbody tr, .chart'), step = {ArrowUp: -1, ArrowLeft: -1, ArrowDown: 1, ArrowRight: 1}[e.key];
  if (!step || typing || !row) return;
  let all, i;
  if (e.key === 'ArrowUp' || e.key === 'ArrowDown') {
    all = [...document.querySelectorAll(rowHandles)];
    i = all.indexOf($(rowHandles, row)) + step;
  } else {
    all = [...row.querySelectorAll('.lane a')].sort((a, b) => a.getBoundingClientRect().left - b.getBoundingClientRect().left);
    i = all.indexOf(e.target);
    i = i < 0 ? (step < 0 ? all.length - 1 : 0) : i + step;
  }
  if (all[i]) { all[i].focus(); e.preventDefault(); }
});

// Search while typing. Each refresh takes the search from the box, so the list also follows changes
// that cause no input event.
const searchBox = () => $('input[type=search]');

// isSearchPending reports whether the list is the result of another search than that in the box.
const isSearchPending = () => searchBox()?.value !== searchBox()?.defaultValue;

function copySearchToURL() {
  const url = new URL(location.href), text = searchBox()?.value;
  if (text === undefined || text === (url.searchParams.get('q') ?? '')) return;
  if (text) url.searchParams.set('q', text); else url.searchParams.delete('q');
  history.replaceState(null, '', url);
}

// While searches get no answer, the list is hidden, because it must match the box. Clearing the box
// shows the last page that had no search.
let isUnanswered = false, unfiltered;

function saveUnfiltered(next) {
  if (searchBox()?.defaultValue === '' && $('input[type=search]', next)?.defaultValue) unfiltered = document.cloneNode(true);
}

function matchListToSearch() {
  if (isUnanswered && isSearchPending() && !searchBox().value && unfiltered) {
    update(unfiltered);
    unfiltered = null; // the update has taken its nodes
    warning.dataset.lifetime = 0;
    warn();
  }
  const isHidden = document.body.classList.toggle('unanswered', isUnanswered && isSearchPending());
  $('#unanswered')?.toggleAttribute('hidden', !isHidden);
}

let soon;
function searchSoon() {
  matchListToSearch();
  clearTimeout(soon);
  soon = setTimeout(refresh, 150);
}
addEventListener('input', searchSoon);
addEventListener('pageshow', () => { if (isSearchPending()) searchSoon(); }); // browsers restore typed text
