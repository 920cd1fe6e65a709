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
let chosen = null, before = null;
/** @type {View} */
let latest = null;
/** @type {View} */
let whole = null;
let isStale = false; // Whether beamlink has stopped answering, so that the page shows the past.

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
// Puts the children into this order. Those that are already at their place are not moved.
const arrange = (parent, children) => children.forEach((child, at) => {
  if (child !== parent.children[at]) parent.insertBefore(child, parent.children[at]);
});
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

// A name breaks before its host, and elsewhere only if a part does not fit into a line.
const nameOf = name => box("span", "", ...name.split(/(?=@)/).map(part => make("span", part)));

function table(view, leaders) {
  const {findings} = view, nodes = [...view.nodes].sort(byName);
  const ago = seconds => seconds == null || isStale ? "–" : time(seconds) + " ago";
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
    const limit = node.nearest_limit, reason = whyNotConnected(node, findings);
    const percent = limit && Math.round(100 * limit.count / limit.limit);
    const values = [nameOf((leaders.has(node.name) ? "★ " : "") + node.name), null,
      node.otp || "–", time(node.uptime),
      amount(node.memory), node.run_queue ?? "–", limit ? `${limit.resource} ${percent}%` : "–",
      node.own ? "–" : time(node.connected), ago(node.heartbeat),
      ago(node.silent), flow("received"), flow("sent"), amount(node.outbox),
      node.lists ? plural(node.lists.length, "node") : reason || "–"];
    values.forEach((value, at) => {
      if (value === null) return;
      fill(row.cells[at], value);
      row.cells[at].toggleAttribute("data-empty", value === "–");
    });
    row.cells[6].className = percent >= 80 ? "bad" : "";
    // An error takes the place of the last five figures, which only a connection has.
    const hasError = !node.lists && !!reason;
    for (const cell of [...row.cells].slice(-5, -1)) cell.hidden = hasError;
    row.lastChild.colSpan = hasError ? 5 : 1;
    row.lastChild.className = hasError ? "error" : "";
    row.lastChild.dataset.label = hasError ? "Error" : "Lists";
    const state = node.own ? "this node"
      : states[node.state] + (node.cut_off ? ", cut off" : counts(view, node) ? "" : ", hidden");
    const hasButton = isDismissible(view, node);
    if (row.state === state + hasButton) continue;
    row.state = state + hasButton;
    row.cells[1].replaceChildren(make("span", state, "tag " + node.state));
    row.cells[1].firstChild.classList.toggle("trouble", !!node.cut_off);
    if (hasButton) {
      const button = make("button", "Dismiss");
      button.setAttribute("aria-label", "Dismiss " + node.name);
      button.addEventListener("click", () => dismiss(node.name));
      row.cells[1].append(" ", button);
    }
  }
  sweep("row");
  arrange($("rows"), nodes.map(node => kept.get("row\n" + node.name)));
}

// For a hidden node all others are hidden, and only the visible ones have edges.
const counts = (view, node) => !node.hidden || node.own
  || view.edges.some(edge => edge.from === node.name || edge.to === node.name);

function figures(view) {
  const own = view.nodes.find(node => node.own);
  const up = view.nodes.filter(node => isConnected(node) && !node.own && counts(view, node)).length;
  const missing = view.edges.filter(edge => !edge.up).length;
  const working = view.edges.length - missing, {served} = view.calls;
  const peers = up + (view.wanted ? " / " + view.wanted : "");
  const items = [[peers, noun(view.wanted || up, "peer"), up < view.wanted],
    [working, noun(working, "connection")], [missing, "missing", missing > 0],
    [amount(rate(own, "received")) + "/s", "received"], [amount(rate(own, "sent")) + "/s", "sent"],
    [served, noun(served, "call") + " served"], [time(view.uptime), "up for"]];
  items.forEach(([value, label, bad], at) => {
    const figure = keep("figure", at, $("figures"), () => {
      const figure = make("div", undefined, "figure");
      figure.append(make("b"), make("span"));
      return figure;
    });
    figure.classList.toggle("bad", !!bad);
    fill(figure.firstChild, String(value).startsWith("–") ? "–" : value);
    fill(figure.lastChild, label);
  });
}

function gossip(view) {
  const rows = [["sent", view.gossip.sent, false], ["could not be sent", view.gossip.not_sent, true]];
  for (const kind in words) rows.push([words[kind], view.gossip.received[kind] || 0, kind !== "heartbeat" && kind !== "own_echo"]);
  const shown = rows.filter(([, count, isFault]) => count || !isFault);
  fill($("gossip"), ...shown.flatMap(([label, count, fault]) =>
    [make("dt", label), make("dd", count, fault && count ? "bad" : "")]));
}

// Returns what is wrong with a member of a store, if the findings know of anything.
function troubleOf(name, store, nodes) {
  const node = nodes.find(node => node.name === name);
  if (node?.cut_off) return "cut off";
  if (node?.state !== "up") return states[node?.state ?? "down"];
  return store.absent.includes(name) && "not in the store";
}

function stores({stores: all, nodes}) {
  $("stores-card").hidden = !all.length;
  $("legend-member").hidden = $("legend-leader").hidden = !all.length;
  fill($("stores"), ...all.map(store => {
    const member = name => {
      const trouble = troubleOf(name, store, nodes), leads = store.leaders.includes(name);
      return box("li", "", name + " ", leads && make("span", "★ leader", "tag lead"),
        trouble && make("span", trouble, "tag trouble"));
    };
    const size = [plural(store.members.length, "member")];
    if (Number.isInteger(store.streams)) size.push(plural(store.streams, "stream"));
    return box("div", "store", box("div", "", make("b", store.name), ` ${size.join(", ")} `,
      !store.leaders.length && make("span", "no leader", "tag trouble")),
    box("ul", "", ...store.members.map(member)));
  }));
}

function backups(all) {
  $("backups-card").hidden = !all.length;
  const count = (label, events, colour) =>
    [make("dt", label), make("dd", events ?? "unknown", events ? colour : "")];
  fill($("backups"), ...all.flatMap(({store, age, error, ...backup}) => [
    make("dt", `age of the copy of ${store || "any store"}`),
    make("dd", age == null ? "never complete" : time(age)),
    ...count("saved events that the store lacks", backup.missing_events, "bad"),
    ...count("saved events that the store has overwritten", backup.overwritten_events, "warn"),
    error && make("dd", `The backup waits: ${error}.`, "bad error")]));
}

function show(all) {
  if (latest && latest.at !== all.at) before = latest;
  whole = all;
  const view = latest = withoutDismissed(all);
  const leaders = new Set(view.stores.flatMap(store => store.leaders)), members = new Set(view.stores.flatMap(store => store.members));
  // The fault that the verdict names comes first.
  const isWorst = group => group.general.code === view.verdict.worst;
  const groups = equalFindings(view.findings).sort((one, other) => isWorst(other) - isWorst(one));
  const warnings = [...view.warnings];
  if (!view.ready) warnings.unshift("not ready: " + view.reasons.join("; "));
  verdict(view, warnings);
  fill($("own"), view.node);
  fill($("version"), "beamlink " + view.version);
  const [readiness, colour] = isStale ? ["unknown", ""] : !view.ready ? ["not ready", "bad"]
    : ["ready", warnings.length ? "warn" : "good"];
  fill($("ready"), readiness);
  $("ready").className = "pill " + colour;
  fill($("warnings"), warnings.map(warning => `This node is ${warning}.`).join(" "));
  $("warnings").hidden = !warnings.length;
  figures(view);
  picture(view.nodes.filter(node => counts(view, node)), view.edges, leaders, members);
  lastHour(view);
  table(view, leaders);
  const isWell = view.verdict.state === "healthy" && !warnings.length && !isStale
    && !view.backups.some(backup => backup.error);
  cards(groups, isWell, all.findings.length - view.findings.length);
  $("cookie").hidden = !view.commands_need_cookie || !document.querySelector(".command");
  stores(view);
  backups(view.backups);
  gossip(view);
  light();
  markLongCommands();
}

// The times of the last event or attempt to connect, and of the last event. Both are by the
// browser's clock, because that of beamlink's host may differ.
let source, heard, received;
const setStale = stale => {
  const text = stale ? "disconnected, retrying" : "live";
  if ($("live").textContent !== text) $("live").textContent = text;
  $("live").className = "pill " + (stale ? "bad" : "good");
  document.body.classList.toggle("stale", stale);
  $("stale").hidden = !stale;
  isStale = stale;
};
const showAge = () => {
  const age = whole ? ` These figures are ${time((Date.now() - received) / 1000)} old.` : "";
  $("stale").textContent = "beamlink does not answer." + age;
};
const disconnected = () => {
  if (isStale) return;
  setStale(true);
  showAge();
  if (whole) show(whole);
};
const connect = () => {
  if (source) source.close();
  heard = Date.now();
  source = new EventSource("/api/events");
  source.addEventListener("cluster", event => {
    heard = received = Date.now();
    setStale(false);
    show(JSON.parse(event.data));
  });
  source.onerror = disconnected;
};
$("dismissed").lastChild.addEventListener("click", showAgain);
$("back").addEventListener("click", () => openGroup(null));
connect();
// An event comes every two seconds. A machine that is off says nothing, and after an error page a browser does not try again.
setInterval(() => {
  if (isStale) showAge();
  if (Date.now() - heard < 8000) return;
  disconnected();
  connect();
}, 1000);
