const SVG = "http://www.w3.org/2000/svg";
const $ = id => document.getElementById(id);
const make = (tag, text, cls) => {
  const element = document.createElement(tag);
  if (text !== undefined) element.textContent = text;
  if (cls) element.className = cls;
  return element;
};
const draw = (tag, attributes) => {
  const element = document.createElementNS(SVG, tag);
  for (const name in attributes) element.setAttribute(name, attributes[name]);
  return element;
};
const time = s => {
  if (s == null) return "–";
  if (s < 10) return s.toFixed(1) + " s";
  if (s < 120) return Math.round(s) + " s";
  if (s < 7200) return Math.round(s / 60) + " min";
  if (s < 172800) return Math.round(s / 3600) + " h";
  return Math.round(s / 86400) + " d";
};
const amount = n => {
  if (n == null) return "–";
  for (const unit of ["B", "kB", "MB", "GB"]) {
    if (n < 1000 || unit === "GB") return (n < 10 && unit !== "B" ? n.toFixed(1) : Math.round(n)) + " " + unit;
    n /= 1000;
  }
};
const states = {up: "connected", silent: "not answering",
  connecting: "connecting", down: "not connected", told_of: "only listed"};
const isConnected = node => node.state === "up" || node.state === "silent";
const words = {heartbeat: "heartbeats from peers", own_echo: "our own, echoed", undecryptable: "encrypted with a different secret",
  encrypted_but_no_secret: "encrypted, we have no secret", plain_but_secret: "plain, we have a secret", malformed: "not a heartbeat"};
const kept = new Map(); // The elements of the page by kind and key. They are changed in place, so that focus stays where it is.
let chosen = null, before = null, latest = null, whole = null;

const keep = (kind, key, parent, create) => {
  const id = kind + "\n" + key;
  let element = kept.get(id);
  if (!element) {
    element = create();
    kept.set(id, element);
    parent.append(element);
  }
  element.seen = latest;
  return element;
};
const sweep = kind => {
  for (const [id, element] of kept)
    if (id.startsWith(kind + "\n") && element.seen !== latest) {
      element.remove();
      kept.delete(id);
    }
};
const rate = (node, field) => {
  const old = before && before.nodes.find(other => other.name === node.name);
  const span = before ? (latest.at - before.at) / 1000 : 0;
  return old && span > 0 && node[field] >= old[field] ? (node[field] - old[field]) / span : null;
};
const choose = name => {
  chosen = name;
  light();
};
const light = () => {
  for (const [id, element] of kept) if (id.startsWith("row\n")) element.classList.toggle("lit", id.slice(4) === chosen);
  lines();
};
const choosing = (element, name) => {
  element.addEventListener("pointerenter", () => choose(name));
  element.addEventListener("pointerleave", () => choose(null));
  element.addEventListener("focus", () => choose(name));
  element.addEventListener("blur", () => choose(null));
};

function table(nodes, leaders) {
  for (const node of nodes) {
    const row = keep("row", node.name, $("rows"), () => {
      const row = make("tr");
      for (const {cellIndex, textContent} of document.querySelectorAll("thead th")) {
        const label = cellIndex && textContent;
        const cell = make("td");
        if (label) cell.dataset.label = label;
        row.append(cell);
      }
      choosing(row, node.name);
      return row;
    });
    const flow = field => {
      const now = rate(node, field);
      return !isConnected(node) ? "–" : now == null ? amount(node[field]) : amount(now) + "/s";
    };
    const limit = node.nearest_limit;
    const percent = limit && Math.round(100 * limit.count / limit.limit);
    const values = [(leaders.has(node.name) ? "★ " : "") + node.name, null, node.otp || "–", time(node.uptime),
      amount(node.memory), node.run_queue ?? "–", limit ? `${limit.resource} ${percent}%` : "–",
      node.own ? "–" : time(node.connected), node.heartbeat == null ? "–" : time(node.heartbeat) + " ago",
      node.silent == null ? "–" : time(node.silent) + " ago", flow("received"), flow("sent"), amount(node.outbox),
      node.lists ? node.lists.length + (node.lists.length === 1 ? " node" : " nodes") : node.refused || "–"];
    values.forEach((value, at) => {
      if (value !== null) row.cells[at].textContent = value;
    });
    row.cells[6].className = percent >= 80 ? "bad" : "";
    // An error takes the place of the last five figures, which only a connection has.
    const hasError = !node.lists && !!node.refused;
    for (const cell of [...row.cells].slice(-5, -1)) cell.hidden = hasError;
    row.lastChild.colSpan = hasError ? 5 : 1;
    row.lastChild.className = hasError ? "error" : "";
    row.lastChild.dataset.label = hasError ? "Error" : "Lists";
    const state = node.own ? "this node" : states[node.state] + (node.hidden ? ", hidden" : "");
    if (row.state === state) continue;
    row.state = state;
    row.cells[1].replaceChildren(make("span", state, "tag " + node.state));
    if (!isConnected(node)) {
      const button = make("button", "Dismiss");
      button.setAttribute("aria-label", "Dismiss " + node.name);
      button.addEventListener("click", () => dismiss([...dismissed(), node.name]));
      row.cells[1].append(" ", button);
    }
  }
  sweep("row");
  // Rows that are already at their place are not moved.
  nodes.forEach((node, at) => {
    const row = kept.get("row\n" + node.name), there = $("rows").children[at];
    if (row !== there) $("rows").insertBefore(row, there);
  });
}

function findings(all) {
  $("count").textContent = all.length;
  $("count").className = "count" + (all.some(finding => finding.severity === "fault") ? " bad" : "");
  const box = $("findings");
  const key = JSON.stringify(all.map(finding => [finding.code, finding.subject, finding.seen]));
  if (box.key === key) return;
  box.key = key;
  if (!all.length) return box.replaceChildren(make("p", "✓ This node sees no problems.", "fine"));
  box.replaceChildren(...all.map(finding => {
    const item = make("article", undefined, "finding" + (finding.severity === "hint" ? " hint" : ""));
    const subject = Object.values(finding.subject)[0];
    const head = make("div");
    head.append(make("b", [].concat(subject).join(" – ")), " ", make("code", finding.code));
    item.append(head, make("p", finding.seen + "."), make("p", "It means: " + finding.means + "."), make("p", "To do: " + finding.remedy + ".", "todo"));
    return item;
  }));
}

// For a hidden node all others are hidden, and only the visible ones have edges.
const counts = (view, node) => !node.hidden || node.own
  || view.edges.some(edge => edge.from === node.name || edge.to === node.name);

function figures(view) {
  const own = view.nodes.find(node => node.own);
  const up = view.nodes.filter(node => isConnected(node) && !node.own && counts(view, node)).length;
  const missing = view.edges.filter(edge => !edge.up).length;
  const items = [[up + (view.wanted ? " / " + view.wanted : ""), "peers", up < view.wanted],
    [view.edges.length - missing, "connections"], [missing, "missing", missing > 0],
    [amount(rate(own, "received")) + "/s", "received"], [amount(rate(own, "sent")) + "/s", "sent"],
    [view.calls.served, "calls served"], [time(view.uptime), "up for"]];
  items.forEach(([value, label, bad]) => {
    const figure = keep("figure", label, $("figures"), () => {
      const figure = make("div", undefined, "figure");
      figure.append(make("b"), make("span"));
      return figure;
    });
    figure.classList.toggle("bad", !!bad);
    figure.firstChild.textContent = String(value).startsWith("–") ? "–" : value;
    figure.lastChild.textContent = label;
  });
}

function gossip(view) {
  const rows = [["sent", view.gossip.sent, false], ["could not be sent", view.gossip.not_sent, true]];
  for (const kind in words) rows.push([words[kind], view.gossip.received[kind] || 0, kind !== "heartbeat" && kind !== "own_echo"]);
  const shown = rows.filter(([, count, isFault]) => count || !isFault);
  $("gossip").replaceChildren(...shown.flatMap(([label, count, fault]) => [make("dt", label), make("dd", count, fault && count ? "bad" : "")]));
}

function stores(all) {
  $("stores-card").hidden = !all.length;
  $("legend-member").hidden = $("legend-leader").hidden = !all.length;
  $("stores").replaceChildren(...all.map(store => {
    const item = make("div", undefined, "store");
    item.append(make("b", store.name), make("div", "★ " + (store.leaders.join(", ") || "no leader"), "lead"),
      make("div", store.members.length + (store.members.length === 1 ? " member: " : " members: ")
        + store.members.join(", ")));
    if (Number.isInteger(store.streams)) item.append(make("div", store.streams + (store.streams === 1 ? " stream" : " streams")));
    return item;
  }));
}

// Nodes that the reader does not want to see until they are connected again. The browser remembers them.
const dismissed = () => {
  try {
    return JSON.parse(localStorage.dismissed || "[]");
  } catch {
    return [];
  }
};
const dismiss = names => {
  localStorage.dismissed = JSON.stringify(names);
  show(whole);
};
function withoutDismissed(view) {
  const isUp = new Set(view.nodes.filter(node => node.state === "up").map(node => node.name));
  const names = new Set(dismissed().filter(name => !isUp.has(name)));
  $("dismissed").hidden = !names.size;
  $("dismissed").firstChild.textContent = "Dismissed: " + [...names].join(", ");
  const isShown = name => !names.has(name);
  const withState = node => node.unresponsive ? {...node, state: "silent"} : node;
  return {...view, nodes: view.nodes.filter(node => isShown(node.name)).map(withState),
    edges: view.edges.filter(edge => isShown(edge.from) && isShown(edge.to)),
    findings: view.findings.filter(finding => [].concat(...Object.values(finding.subject)).some(isShown))};
}

function show(all) {
  if (latest && latest.at !== all.at) before = latest;
  whole = all;
  const view = latest = withoutDismissed(all);
  const leaders = new Set(view.stores.flatMap(store => store.leaders)), members = new Set(view.stores.flatMap(store => store.members));
  document.title = (view.findings.length ? "(" + view.findings.length + ") " : "") + view.node + " · beamlink";
  $("own").textContent = view.node;
  $("version").textContent = "beamlink " + view.version;
  $("ready").textContent = view.ready ? "ready" : "not ready";
  $("ready").className = "pill " + (view.ready ? "good" : "bad");
  $("ready").title = view.reasons.join("; ");
  $("warnings").textContent = (view.warnings || []).join("; ");
  $("warnings").hidden = !$("warnings").textContent;
  figures(view);
  picture(view.nodes.filter(node => counts(view, node)), view.edges, leaders, members);
  lastHour(view);
  table([...view.nodes].sort(byName), leaders);
  findings(view.findings);
  stores(view.stores);
  gossip(view);
  light();
}

const live = (text, cls) => {
  if ($("live").textContent !== text) $("live").textContent = text;
  $("live").className = "pill " + cls;
};
let source, heard;
const connect = () => {
  if (source) source.close();
  heard = Date.now();
  source = new EventSource("/api/events");
  source.addEventListener("cluster", event => {
    heard = Date.now();
    live("live", "good");
    show(JSON.parse(event.data));
  });
  source.onerror = () => live("disconnected, retrying", "bad");
};
$("dismissed").lastChild.addEventListener("click", () => dismiss([]));
$("back").addEventListener("click", () => openGroup(null));
connect();
// An event comes every two seconds. A machine that is off says nothing, and after an error page a browser does not try again.
setInterval(() => {
  if (Date.now() - heard < 8000) return;
  live("disconnected, retrying", "bad");
  connect();
}, 1000);
