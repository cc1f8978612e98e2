// Updating in place. The browser keeps the selection, the focus, typed text and scroll positions of
// every node that stays in the document, so an update changes only the nodes that differ.

function update(next) {
  const {anchorNode, focusNode} = getSelection(), inUse = new Set();
  const scrolledSideways = [...document.querySelectorAll('pre')].filter(pre => pre.scrollLeft);
  for (let node of [document.activeElement, anchorNode, focusNode, ...scrolledSideways]) {
    for (; node; node = node.parentNode) inUse.add(node);
  }
  holdOutput(next);

  setTab(next.title, $('link[rel=icon]', next).getAttribute('href'));
  keepPlace(() => { for (const part of ['header', '#warning', 'main']) patch($(part), $(part, next), inUse); });
  if (!tip.hidden) described.isConnected ? describe(described) : hide();
}

// patch makes node equal to next, from which it may take children.
function patch(node, next, inUse) {
  if (node.isEqualNode(next)) return;
  if (node.nodeType !== Node.ELEMENT_NODE) { patchText(node, next.data); return; }

  for (const name of node.getAttributeNames()) if (!next.hasAttribute(name)) node.removeAttribute(name);
  for (const name of next.getAttributeNames()) {
    const value = next.getAttribute(name);
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }

  const children = childrenOf(node), wanted = childrenOf(next), matches = match(children, wanted), kept = new Set(matches);
  for (const child of children) if (!kept.has(child)) child.remove();
  arrange(node, wanted.map((child, i) => matches[i] ?? child), inUse);
  matches.forEach((child, i) => patch(child, wanted[i], inUse));
}

function childrenOf(node) {
  const all = [];
  for (let child = node.firstChild; child; child = child.nextSibling) all.push(child);
  return all;
}

// traits identify a node among its siblings, from the most reliable to the least.
const traits = [n => n.getAttribute?.('href'), n => n.textContent.trim() || null, n => n.getAttribute?.('class'), () => ''];

// kindOf returns what must be equal for one node to become another.
const kindOf = n => n.nodeName + ' ' + (n.getAttribute?.('data-key') ?? '');

// match returns a sparse array with the counterpart in children of each wanted node.
function match(children, wanted) {
  const kinds = children.map(kindOf);
  const isUnambiguous = kinds.length === wanted.length && new Set(kinds).size === kinds.length;
  if (isUnambiguous && wanted.every((n, i) => kindOf(n) === kinds[i])) return children;

  const matches = [], unmatched = new Set(children);
  for (const trait of traits) {
    const label = n => { const value = trait(n); return value == null ? null : kindOf(n) + '\n' + value; };
    const candidates = new Map();
    for (const child of unmatched) {
      const key = label(child);
      if (key) candidates.get(key)?.push(child) ?? candidates.set(key, [child]);
    }

    wanted.forEach((n, i) => {
      const child = !matches[i] && candidates.size && candidates.get(label(n))?.shift();
      if (child) unmatched.delete(matches[i] = child);
    });
  }
  return matches;
}

// arrange puts the children of parent into the given order. Moving a node resets its state, so it
// moves the other nodes around those that are in use.
function arrange(parent, order, inUse) {
  let cursor = parent.firstChild;
  for (const child of order) {
    if (mayStay(child, cursor, inUse)) cursor = child.nextSibling; else parent.insertBefore(child, cursor);
  }
}

// mayStay reports whether it is better to move the siblings from cursor up to child than to move child.
function mayStay(child, cursor, inUse) {
  if (child.parentNode !== cursor?.parentNode) return false;

  for (let node = cursor, skipped = 0; node; node = node.nextSibling) {
    if (node === child) return true;
    if (inUse.has(child)) continue;
    if (inUse.has(node) || child.nodeType === Node.TEXT_NODE || (node.nodeType === Node.ELEMENT_NODE && ++skipped > 1)) return false;
  }
  return false;
}

// patchText replaces the data of a text node with text. It leaves equal words untouched.
function patchText(node, text) {
  if (text.startsWith(node.data)) { node.appendData(text.slice(node.length)); return; }
  let [a, b] = [node.data, text].map(s => s.match(/\s|[.,:]|[^\s.,:]+/g) ?? []);

  let head = 0, tail = 0, offset = 0;
  const shorter = Math.min(a.length, b.length);
  while (head < shorter && a[head] === b[head]) offset += a[head++].length;
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  [a, b] = [a, b].map(words => words.slice(head, words.length - tail));
  if (a.length !== b.length || a.length > 100) [a, b] = [[a.join('')], [b.join('')]];

  b.forEach((word, i) => {
    if (word !== a[i]) node.replaceData(offset, a[i].length, word);
    offset += word.length;
  });
}
