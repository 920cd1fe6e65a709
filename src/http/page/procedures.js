// @ts-check
// Procedures: steps that the reader follows over minutes. Their finding often ends before the last
// step, so an open procedure stays until the reader closes it.

// How many milliseconds a procedure must be shown until the reader may have begun it. Findings
// that last only a few seconds come and go while the members of a store start.
const TIME_TO_BEGIN = 15000;
/** @type {WeakMap<Element, number>} The time from which each open procedure counts as begun. */
const begunAt = new WeakMap();

// Returns the folded `content`. `isOpen` counts only when the page first shows it.
/**
 * @param {string} title
 * @param {boolean} isOpen
 * @param {...Content} content
 */
function procedure(title, isOpen, ...content) {
  const element = box("details", "procedure", make("summary", title),
    box("p", "ended", "The finding has ended or changed. Finish any steps that you have begun. ",
      make("button", "Close")),
    ...content);
  element.toggleAttribute("open", isOpen);
  return element;
}

// Keeps the elements of this `kind` whose open procedure the reader may have begun, although this
// refresh has not shown them. Marks them as past, and returns them.
/**
 * @param {string} kind
 * @returns {HTMLElement[]}
 */
function keepOpened(kind) {
  const past = [];
  for (const [id, element] of kept) {
    if (!id.startsWith(kind + "\n")) continue;
    const opened = element.querySelector(".procedure[open]");
    const isShown = !!opened && !opened.closest("details:not([open])");
    if (isShown && !begunAt.has(opened)) begunAt.set(opened, Date.now() + TIME_TO_BEGIN);
    const isPast = element.seen !== latest && isShown && begunAt.get(opened) <= Date.now();
    element.classList.toggle("past", isPast);
    if (!isPast) continue;
    element.seen = latest;
    past.push(element);
  }
  return past;
}

for (const type of ["pointerdown", "click", "focusin"]) addEventListener(type, ({target}) => {
  const touched = target instanceof Element && target.closest(".procedure");
  if (touched) begunAt.set(touched, 0);
}, true);

addEventListener("click", ({target}) => {
  if (!(target instanceof Element) || !target.matches(".ended button")) return;
  target.closest(".procedure").removeAttribute("open");
  show(whole);
});
