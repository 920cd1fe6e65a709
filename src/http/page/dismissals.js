// @ts-check
// The lost nodes that the reader does not want to see. The browser remembers each with the time
// since which it is absent. That time changes if the node returns, also while the page is closed.
/** @returns {Map<string, number>} */
const dismissals = () => {
  try {
    return new Map(Object.entries(JSON.parse(localStorage.dismissed)));
  } catch {
    return new Map();
  }
};
/** @param {Iterable<[string, number]>} entries */
const remember = entries => localStorage.dismissed = JSON.stringify(Object.fromEntries(entries));
/** @param {ViewNode} node */
const absence = node => node.absent_since ?? 0;

// Only a node without a connection can be dismissed, and never a member of a store. Hiding the
// findings about such a member could hide that its store has failed.
/** @type {(view: View, node: ViewNode) => boolean} */
const isDismissible = (view, node) => node.state !== "up" && node.state !== "silent"
  && !view.stores.some(store => store.members.includes(node.name));

// Both buttons vanish when they are pressed, so each passes the focus on.
/** @param {string} name */
function dismiss(name) {
  const node = whole.nodes.find(node => node.name === name);
  remember(dismissals().set(name, absence(node)));
  show(whole);
  $("dismissed").querySelector("button").focus();
}
function showAgain() {
  remember([]);
  show(whole);
  $("nodes").focus();
}

/** @param {View} view */
function withoutDismissed(view) {
  const stored = dismissals();
  /** @param {ViewNode} node */
  const lasts = node => isDismissible(view, node) && stored.get(node.name) === absence(node);
  const names = view.nodes.filter(lasts).map(node => node.name);
  if (names.length < stored.size) remember(names.map(name => [name, stored.get(name)]));
  $("dismissed").hidden = !names.length;
  fill($("dismissed").firstElementChild, "Dismissed: " + names.join(", "));
  /** @param {string} name */
  const isShown = name => !names.includes(name);
  /** @param {{section: string}} finding */
  const isKept = finding => finding.section === "exesdb" || subjectsOf(finding).some(isShown);
  /** @param {ViewNode} node */
  const withState = node => node.unresponsive ? {...node, state: "silent"} : node;
  return {...view, nodes: view.nodes.filter(node => isShown(node.name)).map(withState),
    edges: view.edges.filter(edge => isShown(edge.from) && isShown(edge.to)),
    findings: view.findings.filter(isKept)};
}
