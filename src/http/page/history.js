// The last hour: a strip with a lane for each kind of event, and the same in words.
const lanes = [["joined", "joined"], ["lost", "lost"], ["leader", "new leader"], ["finding", "finding"]];
const minute = new Intl.DateTimeFormat("en-GB", {hour: "2-digit", minute: "2-digit"});
const clock = at => minute.format(at);

const someOf = names => names.length <= 3 ? names.join(", ")
  : `${names.slice(0, 2).join(", ")} and ${names.length - 2} more`;

const told = ({kind, nodes, detail}) => {
  const names = someOf([...nodes].sort());
  return {
    joined: names + " joined",
    lost: names + " lost" + (detail ? ": " + detail : ""),
    leader: names + " leads " + detail,
    finding: detail + ": " + names,
    solved: detail + " solved: " + names,
  }[kind] || kind + ": " + names;
};

function lastHour(view) {
  const events = view.history;
  strip(view, events);
  const rows = events.map(event => {
    const [from, to] = [event.earliest ?? event.ago, event.ago].map(ago => clock(view.at - ago * 1000));
    return [from === to ? to : from + "–" + to, told(event)];
  }).reverse();
  const list = $("events"), key = JSON.stringify(rows);
  // A reader may have scrolled it.
  if (list.key === key) return;
  list.key = key;
  list.replaceChildren(...rows.map(([when, what]) => {
    const row = make("li");
    row.append(make("time", when), what);
    return row;
  }));
  if (!rows.length) list.append("Nothing happened.");
}

function strip(view, events) {
  const width = $("strip").clientWidth, left = 78, high = 17, parts = [];
  const x = ago => left + (width - left - 5) * (1 - Math.min(ago, 3600) / 3600);
  const line = (kind, from, to, y) => draw("line", {class: kind, x1: from, x2: to, y1: y, y2: y});
  lanes.forEach(([kind, name], lane) => {
    const y = lane * high + 13, start = x(view.uptime);
    // Of the time before its start, the node knows nothing.
    parts.push(write(name, "soft", 2, y + 4, "start"), line("lane unknown", left, start, y), line("lane", start, width, y));
    events.forEach((event, at) => {
      if (event.kind !== kind) return;
      // A finding lasts until it is solved.
      const isEnd = other => other.kind === "solved" && other.detail === event.detail && other.nodes.join() === event.nodes.join();
      const end = kind === "finding" ? events.slice(at).find(isEnd)?.ago ?? 0 : event.ago, from = x(event.ago);
      if (event.earliest != null) parts.push(line("maybe", x(event.earliest), from, y));
      const mark = draw("rect", {class: "mark " + kind, x: from - 2, width: Math.max(4, x(end) - from + 4), y: y - 5, height: 10, rx: 2});
      parts.push(titled(mark, told(event)));
    });
  });
  const y = lanes.length * high + 17;
  for (const minutes of [60, 45, 30, 15]) parts.push(write(clock(view.at - minutes * 6e4), "soft", x(minutes * 60), y, "middle"));
  parts.push(write(isStale ? clock(view.at) : "now", "soft", width - 2, y, "end"));
  $("strip").setAttribute("height", y + 6);
  $("strip").replaceChildren(...parts);
}
