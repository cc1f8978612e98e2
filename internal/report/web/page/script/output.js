// Holding output. If a refresh would change or remove an output box that is in use, the box is
// held: it takes no update until the reader presses its button.
//
// Each box is in a section.output, which is a child of <main> and has the run as its key. A run's
// section therefore stays in the document, whichever part of the page shows that run next.

const outputsOf = page => [...$('main', page).children].filter(e => e.matches('section.output'));
const boxOf = section => $('.box', section);
const isSelected = box => !getSelection().isCollapsed && getSelection().containsNode(box, true);

// A box is :active while the mouse button is down. On a run's page, the window scrolls instead of
// the box, so that box is always in use.
const isInUse = box => box.scrollTop < -1 || isSelected(box) || box.matches(':active, .whole, .held .box');
const sectionsInUse = () => outputsOf(document).filter(s => !s.matches('.released') && isInUse(boxOf(s)));

// holdOutput edits next so that it changes no box that is in use.
function holdOutput(next) {
  for (const section of sectionsInUse().toReversed()) {
    const successor = outputsOf(next).find(s => s.dataset.key === section.dataset.key);
    if (successor && !section.matches('.held') && boxOf(section).isEqualNode(boxOf(successor))) continue;

    const held = heldCopy(section, successor, next);
    if (successor) successor.replaceWith(held); else $('.lead', next).after(held);
  }
}

// heldCopy returns a copy of section whose heading and caption stay true whatever the job does next.
function heldCopy(section, successor, next) {
  const held = section.cloneNode(true), text = s => boxOf(s).textContent.trimEnd();
  const isWaiting = successor && !text(held).endsWith(text(successor));

  // An excerpt can match the end of the held text by coincidence, so only equal texts are proof.
  const isComplete = successor && text(held) === text(successor);
  const isLater = s => s.matches('.snapshot:not(.held)') && Number(s.dataset.started) > Number(held.dataset.started);
  let status = isWaiting ? 'Newer output is waiting.' : isComplete ? 'There is no newer output.' : 'The run may have printed more.';
  if (!successor && outputsOf(next).some(isLater)) status += " A later run's output is below.";

  const label = isWaiting ? 'Show it' : successor ? 'Release' : 'Close';
  const links = [...(successor ?? held).querySelectorAll('.hint a')].flatMap(a => [' ', a]);
  const row = [...next.querySelectorAll('.runs a')].find(a => a.getAttribute('href') === held.dataset.details);
  if (row && !links.length) links.push(' ', Object.assign(row.cloneNode(), {textContent: 'Run details'}));

  held.classList.add('held');
  held.classList.toggle('leaving', !successor);
  $('h2', held).textContent = held.dataset.heldHeading;
  $('.hint', held).replaceChildren(`This box is held. ${status} `, Object.assign(document.createElement('button'), {textContent: label}), ...links);
  return held;
}

// keepPlace calls change, and then returns the visible box that is in use to its place in the
// window. Where the page cannot scroll far enough, it adds blank space above or below.
function keepPlace(change) {
  const top = e => e.getBoundingClientRect().top, {style} = document.documentElement;
  const boxes = sectionsInUse().map(boxOf), offsets = boxes.map(box => box.scrollTop);
  const visible = boxes.filter(box => top(box) < innerHeight && top(box) + box.offsetHeight > 0);
  const box = visible.find(isSelected) ?? visible.find(box => box.matches(':hover')) ?? visible[0], place = box && top(box);
  change();

  boxes.forEach((box, i) => { if (box.scrollTop !== offsets[i]) box.scrollTop = offsets[i]; }); // moving a node resets it
  const y = box ? scrollY + top(box) - place - (parseFloat(style.getPropertyValue('--gap')) || 0) : 0;
  style.setProperty('--gap', Math.max(0, -y) + 'px');
  style.minHeight = y > 0 ? y + innerHeight + 'px' : '';
  if (box && top(box) !== place) scrollBy(0, top(box) - place);
}

addEventListener('click', e => {
  if (!e.target.matches('.held button')) return;
  const section = e.target.closest('.held'), box = boxOf(section);
  if (isSelected(box)) getSelection().empty();
  box.scrollTop = 0;
  section.classList.add('released'); // until the next update

  // The button is about to disappear, and so is the box if the page no longer shows its run.
  (section.matches('.leaving') && $('section.output:not(.held) .box') || box).focus();
  refresh();
});
