// The findings as cards, and as the reason why a node has no connection.
const subjectsOf = finding => [].concat(...Object.values(finding.subject));

// Returns the findings in groups that differ only in their nodes, as `beamlink doctor` prints them.
function equalFindings(all) {
  const groups = new Map();
  for (const finding of all) {
    const withoutNode = text => text.split(/([\s=,`])/)
      .map(word => word === finding.subject.node ? "NODE" : word).join("");
    const {code, severity} = finding;
    const general = {code, severity, means: withoutNode(finding.means),
      remedy: withoutNode(finding.remedy)};
    const key = JSON.stringify(general);
    if (!groups.has(key)) groups.set(key, {key, general, findings: []});
    groups.get(key).findings.push(finding);
  }
  return [...groups.values()];
}

// A finding knows more than the last attempt to connect: behind a partition, EPMD is silent, too.
function whyNotConnected(node, findings) {
  if (isConnected(node)) return null;
  const finding = findings.find(finding => subjectsOf(finding).includes(node.name));
  return finding ? finding.code + ": " + finding.seen : node.refused;
}

function fillCard(card, {general, findings}) {
  const [first, ...others] = findings, {means, remedy} = others.length ? general : first;
  const seen = finding => `${subjectsOf(finding).join(" – ")}: ${finding.seen}.`;
  const subjects = [...new Set(findings.flatMap(subjectsOf))];
  const [head, observed, more, meaning, todo] = card.children;
  head.firstChild.textContent = others.length ? someOf(subjects) : subjects.join(" – ");
  observed.textContent = others.length ? seen(first) : first.seen + ".";
  more.hidden = !others.length;
  more.firstChild.textContent = others.length + " more like this";
  more.lastChild.replaceChildren(...others.map(finding => make("p", seen(finding))));
  meaning.textContent = `It means: ${means}.`;
  todo.textContent = `To do: ${remedy}.`;
}

// Shows one card for each group. A card that stays is changed in place, so it stays open.
function cards(groups, isWell) {
  const hasFault = groups.some(group => group.general.severity === "fault");
  $("count").textContent = groups.length;
  $("count").className = "count" + (hasFault ? " bad" : "");
  $("fine").hidden = !isWell || groups.length > 0;
  const all = groups.map(group => {
    const card = keep("card", group.key, $("cards"), () => {
      const {code, severity} = group.general, head = make("div"), more = make("details");
      const card = make("article", undefined, "finding" + (severity === "hint" ? " hint" : ""));
      head.append(make("b"), " ", make("code", code));
      more.append(make("summary"), make("div"));
      card.append(head, make("p"), more, make("p"), make("p", undefined, "todo"));
      return card;
    });
    // A screen reader announces each change, and a change ends the reader's selection.
    const content = JSON.stringify(group.findings.map(({subject, seen}) => [subject, seen]));
    if (card.content !== content) fillCard(card, group);
    card.content = content;
    return card;
  });
  sweep("card");
  arrange($("cards"), all);
}
