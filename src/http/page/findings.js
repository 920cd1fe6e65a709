// The findings as cards, and as the reason why a node has no connection.
const subjectsOf = finding => [].concat(...Object.values(finding.subject));

// Returns the findings in groups that differ only in their nodes, as `beamlink doctor` prints them.
function equalFindings(all) {
  const groups = new Map();
  for (const finding of all) {
    const withoutNode = text => text.split(/([\s=,`])/)
      .map(word => word === finding.subject.node ? "NODE" : word).join("");
    const {code, severity} = finding;
    const generalized = part => part.command ? part : {text: withoutNode(part.text)};
    const [own, repair] = [finding.steps.own, finding.steps.repair]
      .map(steps => steps.map(step => step.map(generalized)));
    // Another procedure gets another card, so that steps do not change while they are followed.
    const length = finding.steps.restart.length;
    const general = {code, severity, means: withoutNode(finding.means), own, repair, length};
    // The commands may differ. The card shows those of each finding.
    const key = JSON.stringify(general, (name, value) => name === "command" || value);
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

// Returns what follows the head of a card. `leads` says that no card above shows the procedure.
function bodyOf({general, findings}, leads) {
  const [first, ...others] = findings, {restart, removal, is_start: isStart} = first.steps;
  const {means, own, repair} = others.length ? general : {...first.steps, means: first.means};
  const seen = finding => `${subjectsOf(finding).join(" – ")}: ${finding.seen}.`;
  const named = ({name, command}) => [make("h4", name), commandBlock(command)];
  const isNew = command => !commandsIn(own).includes(command);
  // For a member that is down, the commands only remove it. Other commands that let a node join
  // follow the procedure, which stops the writes first.
  const commandsOf = finding => removal.length ? [] : finding.steps.commands.flatMap(named);
  const repairs = isStart ? findings.flatMap(commandsOf) : [];
  const another = finding => box("div", "", make("p", seen(finding)),
    ...commandsIn(finding.steps.own).filter(isNew).map(commandBlock),
    ...isStart ? [] : commandsOf(finding));
  const removing = finding => finding.steps.commands.flatMap(({command}) =>
    named({name: "remove " + subjectsOf(finding), command}));
  return [box("p", "", ...prose(others.length ? seen(first) : first.seen + ".")),
    box("div", "", others.length > 0
      && box("details", "", make("summary", others.length + " more like this"),
        ...others.map(another))),
    box("p", "", ...prose(`It means: ${means}.`)), make("h3", "To do"), stepList(own),
    box("div", "", ...isStart ? [] : commandsOf(first)),
    restart.length > 0
      && procedure("The steps for a start or restart", isStart && leads, stepList(restart)),
    box("div", "repair", ...repair.length + repairs.length
      ? [make("h3", "The repair for those steps"), stepList(repair), ...repairs] : []),
    removal.length > 0 && box("details", "removal",
      make("summary", "For a member that is gone for good"), stepList(removal),
      ...findings.flatMap(removing))];
}

function fillCard(card, group, leads) {
  const {findings, findings: [first], general: {code, severity}} = group;
  const subjects = [...new Set(findings.flatMap(subjectsOf))];
  const names = findings.length > 1 ? someOf(subjects) : subjects.join(" – ");
  fill(card, box("div", "head", make("b", names), " ", make("code", code)),
    make("span", severity, "severity"),
    severity === "hint"
      ? box("details", "body", make("summary", first.title), ...bodyOf(group, true))
      : box("div", "body", ...bodyOf(group, leads)));
}

// Shows the precaution once, because all findings have the same. It is folded like the hints if
// there is no fault.
function precaution(groups, hasFault) {
  const steps = groups[0]?.findings[0].steps.first || [];
  const title = hasFault ? "First" : "Before you follow a hint";
  const showAs = (key, ...content) =>
    fill(keep("first", key, $("first"), () => box("div", "first")), ...content);
  const text = box("p", "", ...steps.flatMap(step => [...stepOf(step), " "]));
  if (commandsIn(steps).length) showAs(title, procedure(title, hasFault, stepList(steps)));
  else if (steps.length && hasFault) showAs("text", make("h3", title), text);
  else if (steps.length) showAs("text", box("details", "", make("summary", title), text));
  keepOpened("first");
  sweep("first");
}

// Shows one card for each group. A card that stays is changed in place, so it stays open.
function cards(groups, isWell, dismissed) {
  const hasFault = groups.some(group => group.general.severity === "fault");
  fill($("count"), groups.length);
  $("count").className = "count" + (hasFault ? " bad" : "");
  $("fine").hidden = !isWell || groups.length > 0;
  $("hidden-findings").hidden = !dismissed;
  fill($("hidden-findings"), `You have dismissed ${plural(dismissed, "finding")}.`);
  precaution(groups, hasFault);
  const leading = groups.find(({general, findings}) =>
    general.severity === "fault" && findings[0].steps.is_start);
  const all = groups.map(group => {
    const kind = "finding" + (group.general.severity === "hint" ? " hint" : "");
    const card = keep("card", group.key, $("cards"), () => make("article", undefined, kind));
    fillCard(card, group, group === leading);
    return card;
  });
  const past = keepOpened("card");
  sweep("card");
  // Open the procedure once when its card becomes the first that has one, because the card above
  // may have vanished. Leave it folded while the reader still follows the steps of a past card.
  const leader = all[groups.indexOf(leading)];
  if (leader && !leader.wasFirst && !past.length) leader.querySelector(".procedure").open = true;
  if (leader) leader.wasFirst = true;
  arrange($("cards"), [...all, ...past]);
}
