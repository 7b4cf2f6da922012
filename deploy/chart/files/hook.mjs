/**
 * Runs before and after each install, upgrade and rollback. It compares the release with the running cluster, and not
 * with Helm's history, so it can be interrupted and repeated, and also works where templates cannot use `lookup`.
 */
import { spawnSync } from "node:child_process"
import { randomBytes } from "node:crypto"
import { readFileSync } from "node:fs"
import { setTimeout as pause } from "node:timers/promises"

const release = JSON.parse(process.env.RELEASE)
const { phase, name, helmName, namespace, labels, kept, replicas, fixed, retention, storage, generatedSecret } = release
const IS_IN_MAINTENANCE = release.maintenance?.length > 0
const CORE = `/api/v1/namespaces/${namespace}`
const STATE = `${CORE}/configmaps/${name}-state`
const STATEFUL_SET = `/apis/apps/v1/namespaces/${namespace}/statefulsets/${name}`
/** Annotations of the state, which record the finished steps of a resize. */
const REPLICATED = "chronik-effect/replicated"
const SPREAD_OVER = "chronik-effect/spread-over"
const RACKS = "chronik-effect/racks"
const OBSTACLE_MS = 30_000
const NODES = Array.from({ length: replicas }, (_, node) => node)

function fail(message) {
  console.error(message)
  process.exit(1)
}

/** Calls the Kubernetes API. Returns undefined if the response has the status `tolerated`. */
async function kubernetes(method, path, { body, tolerated } = {}) {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env
  const response = await fetch(`https://${host.includes(":") ? `[${host}]` : host}:${port}${path}`, {
    method,
    body: JSON.stringify(body),
    headers: {
      authorization: `Bearer ${readFileSync("/var/run/secrets/kubernetes.io/serviceaccount/token", "utf8")}`,
      "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
      connection: "close"
    }
  })
  if (response.ok) return response.json()
  if (response.status !== tolerated) throw new Error(`${method} ${path} failed: ${await response.text()}`)
}

const annotate = (annotations) => kubernetes("PATCH", STATE, { body: { metadata: { annotations } } })

/** Returns a command's output. The exit code is also 1 for a change that is not done yet. */
function outputOf(command) {
  const options = { encoding: "utf8", maxBuffer: 2 ** 28 }
  const { stdout, stderr, error } = spawnSync("chronik-effect", command.split(" "), options)
  if (!stdout) throw error ?? new Error(stderr.trim().split("\n").at(-1))
  return stdout
}

function chronik(command) {
  const report = JSON.parse(outputOf(`${command} --json`))
  if (report.refused?.length > 0) throw new Error(`"${command}" failed: ${report.refused[0].reason}`)
  return report
}

function status() {
  const found = chronik("cluster status --timeout 10")
  if (found.controller < 0) throw new Error("The cluster has no controller.")
  return found
}

/** Repeats `step` as long as it returns something to wait for. Fails if it keeps throwing. */
async function repeat(step) {
  let logged
  for (let failingSinceMs; ; await pause(2_000)) {
    try {
      const awaited = await step()
      if (awaited === undefined) return
      if (awaited !== logged) console.log(`Waiting for ${awaited}.`)
      logged = awaited
      failingSinceMs = undefined
    } catch (error) {
      failingSinceMs ??= performance.now()
      if (performance.now() - failingSinceMs > OBSTACLE_MS) fail(error.message)
    }
  }
}

function printConfig(config, ...flags) {
  const settings = Object.entries(config).map(([key, value]) => `--set=${key}=${value}`)
  if (Object.keys(config).some((key) => key.startsWith("archive."))) settings.push("--archive=off")
  return spawnSync("chronik-effect", ["config", "print", ...flags, ...settings], { encoding: "utf8" })
}

/** Reports only the errors of single configs, because the others depend on the nodes' remaining flags. */
function rejectInvalidConfig() {
  const { stderr } = printConfig(JSON.parse(process.env.CONFIG))
  const errors = stderr.match(/(?<=(?<!In )--set: ).*|--set would expose \S+/g)
  if (errors === null) return
  const secret = "$1 is secret. Set it under env, as a CHRONIK_BROKER_* variable from a Secret."
  fail(errors.map((error) => `Invalid config: ${error.replace(/--set would expose (.*)/, secret)}`).join("\n"))
}

/** The cluster may run with a value whose unit the command rejects as doubtful, and an upgrade must be able to correct it. */
function withClearUnit([key, value]) {
  const unit = { "log.retention.ms": "ms", "log.retention.bytes": "B" }[key]
  if (unit !== undefined && /^\d{1,15}$/.test(value)) return [key, `${value}${unit}`]
  return [key, key.endsWith(".bytes") ? value : String(value).replace(/(?<=\d ?)M$/, "min")]
}

/** Resolves defaults, units and precedence. */
function effectiveRetention(config) {
  const { stdout, stderr } = printConfig(
    Object.fromEntries(Object.entries(config).map(withClearUnit)),
    "--all",
    "--json"
  )
  if (!stdout) fail(stderr)
  const values = new Map(JSON.parse(stdout).map(({ name, value }) => [name, value]))
  const limit = (key, unit = 1) => (values.get(key) < 0 ? Infinity : values.get(key) * unit)
  const time = (unit, ms) => (`log.retention.${unit}` in config ? limit(`log.retention.${unit}`, ms) : undefined)
  const limits = {
    "log.retention.ms": time("ms", 1) ?? time("minutes", 60_000) ?? limit("log.retention.hours", 3_600_000),
    "log.retention.bytes": limit("log.retention.bytes"),
    "archive.retention.ms": limit("archive.retention.ms"),
    "offsets.retention.minutes": limit("offsets.retention.minutes")
  }
  return { limits, policies: values.get("log.cleanup.policy").match(/\w+/g) ?? [] }
}

/** Returns the configs with which the release would delete data that the cluster now keeps. */
function tightenedRetention(state) {
  const [current, next] = [JSON.parse(state.retention), retention].map(effectiveRetention)
  const lowered = Object.keys(next.limits).filter((key) => next.limits[key] < current.limits[key])
  return next.policies.every((one) => current.policies.includes(one)) ? lowered : [...lowered, "log.cleanup.policy"]
}

/** A node also rejects a dropped retention, but only after its pod has stopped, and only if it has recorded the old one. */
function rejectUnsafeChange(state) {
  const forgotten = "If you left out a value by mistake, pass all of your values again."
  for (const [key, value] of Object.entries(JSON.parse(state.fixed))) {
    if (fixed[key] === value) continue
    const isAuth = key === "auth.enabled"
    const keep = isAuth ? `To keep the cluster as it is, set ${key}=${value}.` : forgotten
    const auth = value ? ",auth.enabled=false,config.authorizer.class.name=" : ",auth.enabled=true"
    fail(
      `${key} cannot change from ${JSON.stringify(value)} to ${JSON.stringify(fixed[key])} one node at a time. ` +
        `${keep} To change it, uninstall the release, delete the ConfigMap ${name}-state, and install again ` +
        `with "--set replicas=${state.replicas}${isAuth ? auth : ""}". The volumes keep the records.`
    )
  }
  const isSet = (config) =>
    Object.keys(retention).some((key) => key.replace(/(?<=^log.*)(minutes|hours)$/, "ms") === config)
  const dropped = tightenedRetention(state).find((config) => !isSet(config))
  if (dropped !== undefined) {
    fail(
      `config no longer sets ${dropped} or an equivalent, and its default may delete data. ${forgotten} Otherwise set a new value.`
    )
  }
}

/** Kubernetes would reject the change too, but only after a resize has removed nodes. */
function rejectStorageChange({ metadata }) {
  const current = metadata.annotations?.["chronik-effect/storage"] ?? storage
  if (current === storage) return
  fail(
    `storage cannot change from ${current} to ${storage} while the StatefulSet exists. To change it for new volumes, ` +
      `run "kubectl -n ${namespace} delete statefulset ${name} --cascade=orphan", which keeps the pods, and upgrade ` +
      "without changing replicas. To enlarge the existing volumes, edit their claims."
  )
}

/** An upgrade may lower a retention, because its values state that. A rollback would do so unnoticed. */
async function beforeRollback() {
  const state = (await kubernetes("GET", STATE, { tolerated: 404 }))?.data
  const configs = state === undefined ? [] : tightenedRetention(state)
  if (configs.length === 0) return
  fail(
    `This rollback may delete data, because it restores an earlier ${configs.join(" and ")}. ` +
      `Cancel it with "kubectl -n ${namespace} delete secret -l owner=helm,name=${helmName},status=pending-rollback". ` +
      'Then run "helm upgrade" with the earlier values and the retention that you want.'
  )
}

function generateSecret() {
  const keys = ["cluster-secret", "admin-key", "metrics-key", "admin-password"]
  const stringData = Object.fromEntries(keys.map((key) => [key, randomBytes(24).toString("hex")]))
  const body = { metadata: { name: generatedSecret, labels, annotations: kept }, stringData }
  return kubernetes("POST", `${CORE}/secrets`, { body, tolerated: 409 })
}

/** Also cancels the removals of an interrupted upgrade. */
function addNodes() {
  for (const node of NODES) chronik(`cluster add-node ${node} --timeout 3`)
}

async function removeNextNode() {
  const { nodes, moves } = status()
  const { node } = nodes.at(-1)
  if (node < replicas) return undefined
  if (replicas === 1) {
    fail(
      `A cluster of ${nodes.length} nodes cannot shrink to one, because its topics would lose two of their three ` +
        'replicas. Keep at least 3 nodes, or move the records to a new release with "backup" and "restore".'
    )
  }
  // The cluster gives up the replicas of a node that is removed while it is down.
  const down = nodes.find((one) => !one.alive && one.replicas > 0)
  if (down !== undefined) {
    throw new Error(
      `The cluster cannot shrink while node ${down.node} is down. Start the pod ${name}-${down.node} first: ` +
        `if it does not exist, upgrade with replicas=${node + 1}.`
    )
  }
  if (moves.length > 0) return `${moves.length} reassignments`
  const topics = outputOf("topic list --internal").matchAll(/^(\S+) +\d+ +(\d+)$/gm)
  const wide = topics.find(([, , factor]) => Number(factor) > replicas)?.[1]
  if (wide !== undefined) {
    throw new Error(
      `The topic ${wide} has more than ${replicas} replicas. Keep the nodes, or first run ` +
        `"chronik-effect cluster reassign --replication-factor ${replicas} -- ${wide}".`
    )
  }
  await annotate({ [SPREAD_OVER]: null })
  chronik(`cluster remove-node ${node}`)
  return `node ${node} to leave`
}

/** The image is compared too, because "kubectl set image" leaves the hash as it is. */
const restartsPods = (statefulSet) =>
  statefulSet?.metadata.annotations?.["chronik-effect/pod-hash"] !== release.podHash ||
  statefulSet.spec.template.spec.containers[0].image !== release.image

/** Returns why no further node may stop. What is wrong only with the node `excused` does not count. */
function findingsOf({ healthy, controller, problems, behind, rejectingWrites }, excused) {
  if (healthy) return []
  const lagging = new Set(behind.flatMap((partition) => partition.behind))
  const unwritable = rejectingWrites.filter((partition) => !partition.replicas.includes(excused))
  const findings = new Set([
    ...(controller < 0 ? ["there is no controller"] : []),
    ...problems
      .filter(({ node }) => node !== excused)
      .map(({ node, kind }) => `node ${node} ${["down", "unreachable"].includes(kind) ? "is" : "reports"} ${kind}`),
    ...[...lagging].filter((node) => node !== excused).map((node) => `node ${node} has replicas that are out of sync`),
    ...(unwritable.length > 0 ? [`the topic ${unwritable[0].topic} rejects writes`] : [])
  ])
  return findings.size === 0 && excused === undefined ? ["leaders are changing"] : [...findings]
}

function obstaclesToRestart(statefulSet) {
  const { readyReplicas = 0, updatedReplicas = 0, currentRevision, updateRevision } = statefulSet?.status ?? {}
  // An update that is stuck at its first pod can be corrected, because Kubernetes replaces that pod first again.
  const isStuck = currentRevision !== updateRevision && updatedReplicas <= 1 && statefulSet.spec.replicas === replicas
  try {
    return findingsOf(chronik("cluster status --timeout 10"), isStuck ? replicas - 1 : undefined)
  } catch (error) {
    // If no node runs, there is none to stop.
    return readyReplicas === 0 ? [] : [`its status cannot be read (${error.message})`]
  }
}

/** With parallel pod management, Kubernetes stops the last pod even while another one is down. */
async function rejectUnhealthyRestart() {
  if (release.allowUnhealthyUpgrade) return console.log("allowUnhealthyUpgrade is set, so the health was not checked.")
  const statefulSet = await kubernetes("GET", STATEFUL_SET, { tolerated: 404 })
  const obstacles = restartsPods(statefulSet) ? obstaclesToRestart(statefulSet) : []
  if (obstacles.length === 0) return
  throw new Error(
    `The cluster is unhealthy: ${obstacles.join(", ")}. This change would restart its pods, which may stop writes. ` +
      'Try again once "chronik-effect cluster status" passes. If this change is the repair, run "helm upgrade" with ' +
      '"--set allowUnhealthyUpgrade=true".'
  )
}

async function before() {
  rejectInvalidConfig()
  const state = (await kubernetes("GET", STATE, { tolerated: 404 }))?.data
  if (state !== undefined) rejectUnsafeChange(state)
  if (generatedSecret !== "") await generateSecret()
  if (state === undefined) return
  if (IS_IN_MAINTENANCE && Number(state.replicas) !== replicas) {
    fail(`The cluster cannot be resized during maintenance. Keep replicas=${state.replicas} until it has ended.`)
  }
  if (Number(state.replicas) > 1) await repeat(rejectUnhealthyRestart)
  try {
    const statefulSet = await kubernetes("GET", STATEFUL_SET, { tolerated: 404 })
    if (statefulSet === undefined) throw new Error("The StatefulSet does not exist.")
    rejectStorageChange(statefulSet)
    status()
  } catch (error) {
    // This upgrade may be the one that repairs the cluster.
    if (Number(state.replicas) === replicas) return console.log(`The members were not checked. ${error.message}`)
    fail(`Only a running cluster can be resized. Start it with replicas=${state.replicas} first. ${error.message}`)
  }
  await repeat(addNodes)
  await repeat(removeNextNode)
  // The removals may have taken hours.
  if (Number(state.replicas) > replicas) await repeat(rejectUnhealthyRestart)
}

async function awaitPods() {
  const { metadata, status: pods } = await kubernetes("GET", STATEFUL_SET)
  const counts = [pods.replicas, pods.updatedReplicas, pods.readyReplicas]
  if (pods.observedGeneration === metadata.generation && counts.every((count) => count === replicas)) return undefined
  return `${replicas} pods (${pods.updatedReplicas ?? 0} updated, ${pods.readyReplicas ?? 0} ready)`
}

function checkMembers() {
  const members = status().nodes.map(({ node, alive }) => (alive ? node : `${node} (down)`))
  if (members.join() === NODES.join()) return
  throw new Error(
    `The release has ${replicas} pods, but the cluster has the nodes ${members.join(", ")}. ` +
      "Upgrade with enough replicas for all of them."
  )
}

function awaitMoves() {
  checkMembers()
  const { moves } = status()
  return moves.length > 0 ? `${moves.length} reassignments` : undefined
}

/** Only starts the moves, so that an ordinary upgrade does not time out when the nodes first learn their zones. */
async function spreadOverRacks(spreadRacks) {
  const { nodes, moves } = status()
  const racks = nodes.map(({ rack }) => rack)
  const { size } = new Set(racks)
  if (size === 1 || size === replicas || racks.join() === spreadRacks) return undefined
  if (moves.length > 0) return `${moves.length} reassignments`
  console.log(`Spreading the replicas over ${size} zones.`)
  chronik("cluster rebalance --spread")
  await annotate({ [RACKS]: racks.join() })
}

/** Changes no membership, because after a timeout it may still be running when the next upgrade begins. */
async function after() {
  if (IS_IN_MAINTENANCE) return console.log("maintenance is set, so the pods were not checked.")
  await repeat(awaitPods)
  await repeat(checkMembers)
  const { annotations = {} } = (await kubernetes("GET", STATE)).metadata
  if (replicas > 1 && annotations[SPREAD_OVER] !== String(replicas)) await spreadOverNodes(annotations[REPLICATED])
  if (replicas > 3) await repeat(() => spreadOverRacks(annotations[RACKS]))
}

async function spreadOverNodes(isReplicated) {
  await repeat(awaitMoves)
  console.log(`Spreading the replicas over ${replicas} nodes.`)
  await repeat(() => void chronik(`cluster rebalance ${isReplicated ? "--spread" : "-r 3"}`))
  await repeat(awaitMoves)
  await repeat(() => void chronik("cluster rebalance"))
  await annotate({ [REPLICATED]: "true", [SPREAD_OVER]: String(replicas) })
}

await { rollback: beforeRollback, pre: before, post: after }[phase]()
