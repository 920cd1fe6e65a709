// @ts-check
// Changes the content of elements in place, so that a refresh keeps the selection and the focus.

// Returns whether `element` is a step or a command in which the reader's selection begins or ends.
// A change would end the selection, so it waits. Nothing else does, because old figures mislead.
/** @param {Element} element */
const isHeld = element => {
  if (!element.matches(".steps > li, .command")) return false;
  const {isCollapsed, anchorNode, focusNode} = getSelection();
  return !isCollapsed && (element.contains(anchorNode) || element.contains(focusNode));
};

// Makes the children of `parent` equal to `content`, which may have strings and empty values.
/**
 * @param {Node & ParentNode} parent
 * @param {...Content} content
 */
function fill(parent, ...content) {
  /** @param {Content} child */
  const toNode = child => child instanceof Node ? child : new Text(String(child));
  const children = content.filter(child => child || child === 0).map(toNode);
  children.forEach((child, at) => {
    const old = parent.childNodes[at];
    if (!old) parent.append(child);
    else if (old.nodeName !== child.nodeName) old.replaceWith(child);
    else if (old instanceof Element && child instanceof Element) {
      if (isHeld(old)) return;
      if (old.className !== child.className) old.className = child.className;
      fill(old, ...child.childNodes);
    } else if (old.nodeValue !== child.nodeValue) old.nodeValue = child.nodeValue;
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

// Returns a new element with a class and children.
/**
 * @param {string} tag
 * @param {string} cls
 * @param {...Content} content
 * @returns {HTMLElement}
 */
function box(tag, cls, ...content) {
  const element = make(tag, undefined, cls);
  fill(element, ...content);
  return element;
}
