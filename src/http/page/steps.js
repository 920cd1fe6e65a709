// @ts-check
// The steps of a remedy as a numbered list, with each command in a block that can be copied whole.

// Begins a sentence with a capital letter, unless it begins with a name.
/** @param {string} text */
const capital = text => text.replace(/^[a-z](?=[a-z]*([ ,:]|$))/, letter => letter.toUpperCase());

// Shows the words between backticks as code.
/** @type {(text: string) => Content[]} */
const prose = text => text.split("`").map((part, at) => at % 2 ? make("code", part) : part);

// Each word is a box of its own, so that a line breaks between flags, and not inside one.
/** @param {string} command */
function commandBlock(command) {
  const words = command.split(/(?<= )/).map(word => make("span", word));
  return box("div", "command", box("pre", "", ...words), make("button", "Copy"));
}

// Returns the elements for one step, whose parts are texts and commands. A command is a block on
// its own line, so the comma or full stop that follows it in the sentence is dropped.
/** @type {(parts: Step) => Content[]} */
const stepOf = parts => parts.flatMap(({text, command}, at) => {
  if (command) return commandBlock(command);
  const words = !at || text.startsWith(". ") ? capital(text.replace(/^\. /, ""))
    : text.replace(/^,? /, "");
  return prose(words + (at === parts.length - 1 ? "." : ""));
});

/** @param {Step[]} steps */
function stepList(steps) {
  const items = steps.map(parts => box("li", "", ...stepOf(parts)));
  return box("ol", steps.length === 1 ? "steps single" : "steps", ...items);
}

/** @param {Step[]} steps */
const commandsIn = steps => steps.flat().map(part => part.command).filter(Boolean);

// The clipboard's own interface is missing on a page that comes from another host without TLS.
addEventListener("click", ({target}) => {
  if (!(target instanceof Element) || !target.matches(".command button")) return;
  getSelection().selectAllChildren(target.previousSibling);
  document.execCommand("copy");
});

// Marks the commands that are higher than their block, because a phone shows no scroll bar.
function markLongCommands() {
  for (const text of document.querySelectorAll(".command pre"))
    text.parentElement.toggleAttribute("data-long", text.scrollHeight > text.clientHeight + 1);
}
addEventListener("toggle", markLongCommands, true);
