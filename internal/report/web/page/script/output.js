// Holding output. An output box that is being read loses none of its text: if an update would do
// more than add lines, the box keeps its text until the reader returns to the end or asks for more.
//
// Each box is in a section.output, which is a child of <main> and has the run as its key. A run's
// section therefore stays in the document, whichever part of the page shows that run next.

const outputsOf = page => [...$('main', page).children].filter(e => e.matches('section.output'));
const boxOf = section => $('.box', section);
const isScrolledUp = box => box.scrollTop < -1;
const isSelected = box => !getSelection().isCollapsed && getSelection().containsNode(box, true);

// A box is :active while the mouse button is down, when a selection may be about to begin.
const isBeingRead = box => isScrolledUp(box) || isSelected(box) || box.matches(':active');

// isContinuedBy reports whether next has all the text of box. A short unfinished last line counts
// only if the box has a selection, because a job redraws its progress there.
function isContinuedBy(box, next) {
  const text = isSelected(box) ? box.textContent : box.textContent.replace(/\n.{0,200}$/, '');
  return next.textContent.startsWith(text.trimEnd());
}

// holdOutput edits next so that it keeps the text that is being read. It returns a function that
// moves that text back to its place on the screen after the update.
function holdOutput(next) {
  const read = outputsOf(document).filter(section => isBeingRead(boxOf(section))), offered = outputsOf(next);

  for (const section of read.toReversed()) {
    const successor = offered.find(s => s.dataset.key === section.dataset.key);
    if (successor && isContinuedBy(boxOf(section), boxOf(successor))) continue;

    const held = heldCopy(section, offered.length > 0);
    held.classList.toggle('leaving', !successor);
    if (successor) successor.replaceWith(held); else $('.lead', next).after(held);
  }
  return anchor(read.map(boxOf));
}

// heldCopy returns a copy of section whose heading and caption stay true whatever the job does
// next.
function heldCopy(section, isOutputWaiting) {
  const held = section.cloneNode(true), button = document.createElement('button');
  held.classList.add('held');
  $('h2', held).textContent = held.dataset.heldHeading;
  button.textContent = isOutputWaiting ? 'Show it' : 'Close';
  $('.hint', held).replaceChildren(isOutputWaiting ? 'Newer output is waiting. ' : 'This run is no longer the latest, or its output is unavailable. ', button);
  return held;
}

// anchor returns a function that restores the position of the text in each box that is scrolled up,
// and the position of the first box that is on the screen.
function anchor(boxes) {
  const top = e => e.getBoundingClientRect().top, offset = box => top(box.firstChild) - top(box);
  const scrolled = boxes.filter(isScrolledUp), offsets = scrolled.map(offset);
  const visible = boxes.find(box => top(box) < innerHeight && box.getBoundingClientRect().bottom > 0), place = visible && top(visible);

  return () => {
    scrolled.forEach((box, i) => { if (offset(box) !== offsets[i]) box.scrollTop += offset(box) - offsets[i]; });
    if (visible && top(visible) !== place) scrollBy(0, top(visible) - place);
  };
}

addEventListener('scroll', e => {
  if (e.target.matches?.('.held .box') && !isBeingRead(e.target)) refresh();
}, {capture: true, passive: true});

addEventListener('click', e => {
  if (!e.target.matches('.held button')) return;
  const section = e.target.closest('.held'), box = boxOf(section);
  if (isSelected(box)) getSelection().empty();
  box.scrollTop = 0;

  // The button is about to disappear, and so is the box if the page no longer shows its run.
  const isLeaving = section.classList.contains('leaving');
  (isLeaving && $('section.output:not(.held) .box') || box).focus();
  refresh();
});
