// Draws the answer of /statusz. Names come from clients, so they only ever become text nodes.
"use strict";

const POLL_MS = 2000;
const TIMEOUT_MS = 8000;
const NONE = "\u2013";
const BASE = location.pathname.replace(/\/*$/, "/").replace(/^\/+/, "/");
const STATES = {
  ok: ["ok", "Up to date"],
  paused: ["quiet", "Paused"],
  backlog: ["quiet", "Backlog"],
  unattended: ["warning", "No subscriber"],
  dead_letters: ["warning", "Dead letters wait"],
  failing: ["warning", "Deliveries fail"],
  blocked: ["warning", "Blocked"],
};

const byId = (id) => document.getElementById(id);

function element(tag, className, ...children) {
  const made = document.createElement(tag);
  if (className) made.className = className;
  made.append(...children);
  return made;
}

// Redraws only what has changed, so that a selection in the rest survives.
function replace(id, ...children) {
  const target = byId(id);
  const same = children.length === target.childNodes.length &&
    children.every((child, i) => child.isEqualNode(target.childNodes[i]));
  if (!same) target.replaceChildren(...children);
}

// ---- figures ----

const number = (n) => (n === undefined ? NONE : n.toLocaleString("en-US"));
const unbroken = (text) => text.replaceAll(" ", "\u00a0");
const plural = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${value.toFixed(power > 0 && value < 10 ? 1 : 0)} ${units[power]}`;
}

function milliseconds(ns) {
  if (!ns) return NONE;
  return `${(ns / 1e6).toFixed(ns < 1e7 ? 1 : 0)} ms`;
}

function age(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86400)} days`;
}

const ago = (status, time) => `${age(Date.parse(status.now) - Date.parse(time))} ago`;

// ---- the verdict ----

function setVerdict(tone, headline, summary) {
  byId("verdict").className = `card ${tone}`;
  if (byId("headline").textContent !== headline) byId("headline").textContent = headline;
  byId("summary").textContent = summary;
  document.title = `${headline} \u00b7 Gannet`;
}

// The server's own advice marks commands with backquotes.
const advice = (text) => text.split("`").map((part, i) => (i % 2 ? element("code", "", part) : part));

function finding(found) {
  const details = found.details.map((detail) => element("li", "", detail));
  const more = found.count - details.length;
  if (more > 0) details.push(element("li", "", `And ${number(more)} more.`));
  const box = element("div", `finding ${found.severity}`,
    element("h3", "dot", found.title),
    element("ul", "", ...details),
    element("p", "muted", found.cause),
    element("p", "", element("b", "", "What to do: "), ...advice(found.action)));
  box.dataset.condition = found.condition;
  return box;
}

function frontFacts(sessions) {
  const sum = (key) => sessions.reduce((total, session) => total + session[key], 0);
  const nodes = [...new Set(sessions.map((session) => session.state === "waiting" ? "" : session.hub_node))].filter(Boolean);
  return [
    nodes.length === 0 ? "a front without a hub" : `a front served by ${nodes.join(", ")}`,
    `${plural(sessions.flatMap((session) => session.links).length, "link")} to the hub`,
    plural(sum("clients"), "client"),
    plural(sum("waiting"), "waiting request"),
  ];
}

function drawVerdict(status) {
  const count = status.findings.length;
  const headlines = {
    ok: "All is well",
    warning: count === 1 ? "1 thing needs attention" : `${count} things need attention`,
    critical: status.findings[0]?.title,
  };
  const up = status.nodes.filter((node) => node.up).length;
  const sessions = (status.front || []).filter((session) => session.state !== "plain");
  const facts = sessions.length !== 0 ? frontFacts(sessions) : [
    `${up} of ${plural(status.nodes.length, "node")} up`,
    plural(status.totals.streams, "stream"),
    plural(status.totals.consumers, "consumer"),
    `${size(status.totals.bytes)} stored`,
    status.last_backup ? `last backup ${ago(status, status.last_backup)}` : "no backup yet",
    ...encryption(status.nodes.filter((node) => node.role !== "none")),
    ...status.nodes.filter((node) => node.deferred_sync_ns)
      .map((node) => `syncs deferred by ${node.deferred_sync_ns / 1e9} s`),
  ];
  setVerdict(status.status, headlines[status.status], facts.map(unbroken).join(" \u00b7 "));
  replace("findings", ...status.findings.map(finding));
  replace("suggestions", ...status.suggestions.map((text) => element("p", "muted", element("b", "", "Suggestion: "), ...advice(text))));
}

// ---- plots ----

function svg(tag, attributes) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  return made;
}

function plot(title, values, format) {
  const peak = Math.max(0, ...values);
  const right = Math.max(1, values.length - 1);
  const points = values.map((value, i) => `${i},${100 - (100 * value) / (peak || 1)}`).join(" ");
  const picture = svg("svg", { viewBox: `0 0 ${right} 100`, preserveAspectRatio: "none", "aria-hidden": "true" });
  picture.append(svg("polygon", { points: `0,100 ${points} ${right},100` }), svg("polyline", { points }));
  return element("section", "card",
    element("small", "", title),
    element("strong", "", format(values.at(-1) ?? 0)),
    picture,
    element("small", "", `Peak in ${age(values.length * 1000)}: ${format(peak)}`));
}

function drawPlots(history) {
  const series = (key) => history.map((sample) => sample[key]);
  const rate = (n) => `${number(n)}/s`;
  replace("plots",
    plot("Messages in", series("in_rate"), rate),
    plot("Messages out", series("out_rate"), rate),
    plot("Sync time, slowest node", series("sync_ns"), milliseconds));
}

// ---- tables ----

// A column is [title, class, function from a row to a cell's content].
function table(columns, rows) {
  if (rows.length === 0) return [];
  const head = element("tr", "", ...columns.map(([title, kind]) => element("th", kind, title)));
  const lines = rows.map((row) => element("tr", "", ...columns.map(([title, kind, content]) => {
    const cell = element("td", kind, ...[content(row)].flat());
    cell.dataset.title = title;
    return cell;
  })));
  return [element("thead", "", head), element("tbody", "", ...lines)];
}

const badge = (tone, text) => element("span", `dot ${tone}`, text);

function named(name, ...notes) {
  const shown = notes.filter(Boolean).map((note) => (note.length > 200 ? `${note.slice(0, 200)}\u2026` : note));
  return shown.length === 0 ? name : [name, element("small", "", shown.join(" \u00b7 "))];
}

const accountNote = (row) => (row.account === "$G" ? "" : `account ${row.account}`);

function nodeRole(node) {
  if (!node.up) return badge("critical", node.role === "remote" ? "Remote, down" : "Down");
  if (node.role === "none") return badge("quiet", "No JetStream");
  const behind = node.role === "remote" ? `, ${Math.round(node.remote_lag_ns / 1e9)} s behind` : "";
  const role = node.role[0].toUpperCase() + node.role.slice(1) + behind;
  return badge(node.current ? "ok" : "warning", role);
}

// Says nothing about a cluster that does not use encryption at rest.
function encryption(members) {
  if (members.every((node) => (node.encryption ?? "off") === "off")) return [];
  const done = members.filter((node) => node.encryption === "on").length;
  return [done === members.length ? "all data encrypted" : `${done} of ${members.length} fully encrypted`];
}

function drawNodes(nodes) {
  const lag = (node) => (["leader", "none"].includes(node.role) || !(node.up || node.lag) ? NONE : number(node.lag));
  const share = (part, whole) => (whole ? `${size(part)} of ${size(whole)}` : NONE);
  replace("nodes", ...table([
    ["Node", "", (node) => node.name],
    ["Role", "short", nodeRole],
    ["Lag (entries)", "number", lag],
    ["Sync time", "number", (node) => milliseconds(node.sync_ns)],
    ["Free disk", "number", (node) => share(node.disk_free, node.disk_bytes)],
    ["Memory budget", "number", (node) => share(node.budget_used, node.budget_bytes)],
    ["Clients", "number", (node) => number(node.connections)],
    ["Version", "number", (node) => node.version || NONE],
  ], nodes));
}

function drawList(id, status, columns) {
  const rows = status[id];
  const matching = status.totals[`${id}_matching`];
  byId(`${id}-count`).textContent =
    rows.length < matching ? `the ${rows.length} most urgent of ${number(matching)}` : number(matching);
  replace(id, ...table(columns, rows));
}

function streamState(stream) {
  if (stream.state === "blocked") return badge("warning", "Consumer blocked");
  if (stream.unlimited && stream.state !== "unattended") return badge("warning", "No limit");
  return badge(...STATES[stream.state]);
}

const policyNotes = (row) => Object.entries(row.policy ?? {}).map(([key, laid]) => `${key} ${laid.text || "off"} (${laid.origin})`);

function drawPolicies(rules) {
  byId("policies-card").hidden = rules.length === 0;
  replace("policies", ...table([
    ["Rule", "", (rule) => rule.origin],
    ["Account", "", (rule) => rule.account],
    ["Stream", "", (rule) => rule.stream],
    ["Consumer", "", (rule) => named(rule.consumer ?? NONE, rule.durable && "durable only")],
    ["Sets", "", (rule) => rule.set.map((each) => `${each.key} ${each.value || "off"}`).join(", ")],
  ], rules));
}

function drawAssets(status) {
  const front = (status.front || []).some((session) => session.state !== "plain");
  for (const id of ["consumers", "streams"]) byId(id).closest(".card").hidden = front;
  const unacknowledged = (c) => number(c.ack_pending) + (c.max_ack_pending > 0 ? ` of ${number(c.max_ack_pending)}` : "");
  const orderNote = (c) => c.max_ack_pending_per_subject && `${number(c.max_ack_pending_per_subject)} at a time for each subject, ${number(c.held)} held`;
  const deadNote = (c) => c.dead_letter && `${number(c.dead_letters)} dead letters to ${c.dead_letter}`;
  drawList("consumers", status, [
    ["Consumer", "", (c) => named(c.name, c.stream, accountNote(c), c.description, orderNote(c), deadNote(c), ...policyNotes(c))],
    ["State", "short", (c) => badge(...STATES[c.state])],
    ["Waiting", "number", (c) => number(c.backlog)],
    ["Unacknowledged", "number", unacknowledged],
    ["Last ack", "number", (c) => (c.last_ack ? ago(status, c.last_ack) : NONE)],
  ]);
  drawList("streams", status, [
    ["Stream", "", (s) => named(s.name, accountNote(s), s.description, ...policyNotes(s))],
    ["State", "short", streamState],
    ["Messages", "number", (s) => number(s.messages)],
    ["Size", "number", (s) => size(s.bytes)],
    ["Consumers", "number", (s) => number(s.consumers)],
  ]);
  byId("shares-card").hidden = status.shares.length === 0;
  replace("shares", ...table([
    ["Account", "", (a) => a.account],
    ["Messages a second", "number", (a) => (a.max_msgs_per_second ? number(a.max_msgs_per_second) : NONE)],
    ["Bytes a second", "number", (a) => (a.max_bytes_per_second ? size(a.max_bytes_per_second) : NONE)],
    ["Pauses by a limit", "number", (a) => number(a.rate_pauses)],
    ["Waits for the log", "number", (a) => number(a.log_holds)],
  ], status.shares));
}

function drawFronts(status) {
  const linkNames = (session) => session.links.map((each) => each.name).sort().join(", ") || NONE;
  const state = (session) => (session.state === "waiting" ? badge("critical", "Waits for the hub") : badge("ok", "Served"));
  byId("hub-card").hidden = !status.front;
  replace("hub", ...table([
    ["Account", "", (session) => named(session.account, session.reason)],
    ["State", "short", state],
    ["Hub node", "", (session) => session.hub_node || NONE],
    ["Linked nodes", "", linkNames],
    ["Waiting requests", "number", (session) => number(session.waiting)],
    ["Switches", "number", (session) => number(session.switches)],
  ], status.front || []));
  const here = status.front_sessions || [];
  const missing = status.missing_fronts || [];
  const all = status.nodes.reduce((sum, node) => sum + (node.fronts || 0), 0);
  byId("fronts-card").hidden = all === 0 && here.length + missing.length === 0;
  byId("fronts-count").textContent = `${number(here.length)} on this node, ${number(all)} in the cluster`;
  replace("fronts", ...table([
    ["Front", "", (front) => named(front.name, accountNote(front))],
    ["Address", "", (front) => front.address],
    ["State", "short", (front) => (front.reason ? badge("warning", `Missing: ${front.reason}`) : badge("ok", "Served"))],
    ["Clients", "number", (front) => (front.reason ? NONE : number(front.clients))],
    ["Unconfirmed requests", "number", (front) => (front.reason ? NONE : number(front.unconfirmed))],
  ], [...missing, ...here].slice(0, 50)));
}

function registry(found) {
  const services = found.services.sort((a, b) => a.name.localeCompare(b.name) || a.address.localeCompare(b.address));
  const notes = [plural(services.length, "instance"), accountNote(found), found.incomplete ? "list is incomplete" : ""];
  return element("section", "card",
    element("h2", "", "ocis services ", element("small", "", notes.filter(Boolean).join(" \u00b7 "))),
    element("table", "", ...table([
      ["Service", "", (service) => service.name],
      ["Address", "", (service) => service.address],
      ["Machine", "", (service) => service.machine || NONE],
      ["Version", "", (service) => service.version || NONE],
      ["Registered", "number", (service) => `${age(service.age_ns / 1e6)} ago`],
    ], services)),
    ...(found.withdrawals.length === 0 ? [] : [element("table", "", ...table([
      ["Withdrawn service", "", (gone) => gone.name],
      ["Machine", "", (gone) => gone.machine || NONE],
      ["Reason", "", (gone) => gone.reason],
      ["Withdrawn", "number", (gone) => `${age(gone.age_ns / 1e6)} ago`],
    ], found.withdrawals))]));
}

function link(path) {
  const made = element("a", "", path.slice(1));
  made.href = BASE + path.slice(1);
  return made;
}

function draw(status) {
  const cluster = status.cluster ? `Cluster ${status.cluster}, seen from ` : "";
  const level = status.feature_level ? `, at feature level ${status.feature_level}` : "";
  byId("where").textContent = cluster + status.server_name + level;
  drawVerdict(status);
  drawPlots(status.history);
  drawNodes(status.nodes);
  drawFronts(status);
  drawAssets(status);
  drawPolicies(status.policies?.rules ?? []);
  replace("registries", ...status.registries.map(registry));
  replace("endpoints", ...status.endpoints.filter((path) => path !== "/").map(link));
  byId("details").hidden = false;
  byId("details").className = "";
}

// ---- polling ----

let token = "";
let timer = 0;
let latest = 0; // Number of the newest request; answers to older ones are dropped.

function askForToken() {
  setVerdict("quiet", token ? "The token is wrong" : "A token is needed", "Enter the value of NATS_DEBUG_TOKEN.");
  replace("findings");
  replace("suggestions");
  byId("details").hidden = true;
}

function showSilence() {
  setVerdict("critical", "This node does not answer",
    "It is stopped or unreachable. Open this page on another node. Any figures below are old.");
  replace("findings");
  replace("suggestions");
  byId("details").className = "stale";
}

// Returns the status, "unauthorized", or null if the node doesn't answer.
async function ask() {
  try {
    const answer = await fetch(`${BASE}statusz?match=${encodeURIComponent(byId("match").value)}`, {
      headers: token ? { Authorization: `Bearer ${token}` } : {},
      cache: "no-store",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (answer.status === 401) return "unauthorized";
    return answer.ok ? await answer.json() : null;
  } catch {
    return null;
  }
}

async function poll() {
  const mine = ++latest;
  clearTimeout(timer);
  const status = await ask();
  if (mine !== latest) return;
  byId("login").hidden = status !== "unauthorized";
  if (status === "unauthorized") {
    askForToken();
    return;
  }
  if (!document.hidden) timer = setTimeout(poll, POLL_MS);
  if (status === null) showSilence();
  else draw(status);
}

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  token = byId("token").value;
  poll();
});
byId("match").addEventListener("input", poll);
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) poll();
});
poll();
