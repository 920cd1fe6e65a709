// @ts-check
// Procedures: steps that the reader follows over minutes. Their finding often ends before the last
// step, so an open procedure stays until the reader closes it.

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

// Keeps the elements of this `kind` that have an open procedure, although this refresh has not
// shown them. Marks them as past, and returns them.
/**
 * @param {string} kind
 * @returns {HTMLElement[]}
 */
function keepOpened(kind) {
  const past = [];
  for (const [id, element] of kept) {
    if (!id.startsWith(kind + "\n")) continue;
    const opened = element.querySelector(".procedure[open]");
    const isPast = element.seen !== latest && !!opened && !opened.closest("details:not([open])");
    element.classList.toggle("past", isPast);
    if (!isPast) continue;
    element.seen = latest;
    past.push(element);
  }
  return past;
}

addEventListener("click", ({target}) => {
  if (!(target instanceof Element) || !target.matches(".ended button")) return;
  target.closest(".procedure").removeAttribute("open");
  show(whole);
});
