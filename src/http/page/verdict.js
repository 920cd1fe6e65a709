// @ts-check
// The first line and the title. The server decides what they say, unless it has stopped answering.
/** @type {Verdict} */
const UNANSWERED = {state: "unknown", headline: "unknown", detail: "beamlink is not answering"};
/** @type {Record<string, string>} */
const signs = {healthy: "✓", faults: "✕", unknown: "?"};

/**
 * @param {View} view
 * @param {string[]} warnings
 */
function verdict(view, warnings) {
  const {state, headline, worst, detail, listing, next} = isStale ? UNANSWERED : view.verdict;
  const notes = [detail, listing].filter(Boolean).map(note => make("span", note + ". "));
  $("verdict").className = state;
  fill($("verdict"), make("i", signs[state] || "…"), make("b", "Cluster: " + headline), " ",
    ...notes);
  $("next").hidden = !next;
  const parts = next && [{text: next.text}, next.command && {command: next.command}];
  fill($("next"), ...next ? stepOf(parts.filter(Boolean)) : []);
  const count = warnings.length && !isStale && plural(warnings.length, "warning");
  const title = [headline + (worst ? ": " + worst : ""), count, view.node, "beamlink"];
  document.title = title.filter(Boolean).join(" · ");
}
