/**
 * Translates Kafka's configs for cluster membership. `controller.quorum.voters` becomes the list of peers. The
 * controller listener becomes the peer port, with at least the protection that the listener has in Kafka. An
 * unsupported topology is rejected, because ignoring it would start each node as a separate cluster.
 */
import { resolvePlaceholders } from "@chronik-effect/core/config/ConfigProviders.ts"
import { parseJaas, parseJaasFile } from "@chronik-effect/core/config/Jaas.ts"
import {
  clientAuthOf,
  type ListenerKey,
  LOOPBACK,
  parseListenerKey
} from "@chronik-effect/core/config/ListenerConfig.ts"
import { JAAS_FILE } from "@chronik-effect/core/config/SettingRule.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { usesSasl, usesTls } from "@chronik-effect/server/config/Listeners.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeDefaults.ts"
import * as Result from "effect/Result"
import {
  byName,
  controllerListener,
  interBrokerListener,
  type KafkaListener,
  listenersIn,
  listOf,
  type Properties
} from "./KafkaListeners.ts"
import { secretOfPassword } from "./PeerChecks.ts"
import { attempt, type Resolution } from "./Resolution.ts"
import type { KafkaProperty } from "./ServerProperties.ts"
import { readAddress, readPeers } from "./Setting.ts"

const VOTERS = "controller.quorum.voters"
const BOOTSTRAP = "controller.quorum.bootstrap.servers"
const HOST_CHECK = "ssl.endpoint.identification.algorithm"
const INTER_BROKER = "inter.broker.listener.name"
const JAAS_KEY = "sasl.jaas.config"
const PEER_PROTOCOL = "security.inter.broker.protocol"
const LIST_VOTERS = `list every node in ${VOTERS}, as in 1@kafka-1:9093,2@kafka-2:9093,3@kafka-3:9093`

/** The keys that this module reads. They are not passed on as broker configs. */
export const MEMBERSHIP_KEYS: ReadonlySet<string> = new Set([
  VOTERS,
  BOOTSTRAP,
  "controller.quorum.auto.join.enable",
  "process.roles",
  "zookeeper.connect"
])

function checkRoles(properties: Properties): void {
  const roles = new Set(listOf(properties, "process.roles"))
  if (roles.size === 0 || (roles.size === 2 && roles.has("broker") && roles.has("controller"))) return
  const { where, value } = properties.get("process.roles")!
  throw usage(
    `${where} is "${value}", but in chronik-effect every node is both broker and controller. Set it to ` +
      `broker,controller, remove the dedicated controllers, and ${LIST_VOTERS}.`
  )
}

/** Checks a configuration without voters. It is valid only if it names no node other than this one. */
function checkStandalone(properties: Properties): void {
  const zookeeper = properties.get("zookeeper.connect")
  if (zookeeper !== undefined) {
    throw usage(
      `${zookeeper.where} configures ZooKeeper, which is not supported. For a single broker, remove it. For a ` +
        `cluster, add a controller listener and ${LIST_VOTERS}.`
    )
  }
  const servers = properties.get(BOOTSTRAP)
  if (servers === undefined) return
  const own = controllerListener(properties)
  const ownHosts = [own?.host, ...listenersIn(properties, "advertised.listeners").map(({ host }) => host)]
  const isSelf = (server: string) => {
    const { host, port } = readAddress(server.replace(/^\w+:\/\//, ""), servers.where)
    return port === own?.port && (LOOPBACK.test(host) || ownHosts.includes(host))
  }
  const listed = listOf(properties, BOOTSTRAP)
  if (listed.length === 1 && isSelf(listed[0]!)) return
  throw usage(`${servers.where} names other controllers, and a dynamic quorum is not supported: ${LIST_VOTERS}.`)
}

function applyVoters(voters: KafkaProperty, properties: Properties, resolution: Resolution): void {
  const { draft, origins } = resolution
  const peers = readPeers(voters.value.replace(/,\s*$/, ""), voters.where)
  const { nodeId = defaultNodeConfig.nodeId } = draft
  if (!peers.some(({ node }) => node === nodeId)) {
    throw usage(`${voters.where} does not list this node, whose node.id is ${nodeId}: ${LIST_VOTERS}.`)
  }
  // A single node needs no peer port.
  if (peers.length === 1) return
  const listener = controllerListener(properties)
  if (listener === undefined) {
    throw usage(
      `${voters.where} requires a controller listener. Add it to controller.listener.names, to listeners ` +
        "(CONTROLLER://:9093), and with a valid protocol to listener.security.protocol.map."
    )
  }
  draft.peers = peers
  draft.peerHost = listener.host === "" ? "0.0.0.0" : listener.host
  draft.peerPort ??= listener.port
  origins.set("peer", voters.origin)
  origins.getOrInsertComputed("peer-port", () => properties.get("listeners")!.origin)
  protectPeerPort(listener, properties, resolution)
}

/**
 * Returns the password with which Kafka's nodes authenticate on this listener. It comes from the listener's JAAS
 * configs, or else from its section of the JAAS file.
 */
function nodePassword({ name }: KafkaListener, properties: Properties, { environment }: Resolution) {
  const dotted = (text: string) => text.toLowerCase().replace(/[_-]/g, ".")
  const isOwn = (key: ListenerKey | undefined) => key?.key === JAAS_KEY && dotted(key.listener) === dotted(name)
  const keys = [...properties.keys()].filter((key) => isOwn(parseListenerKey(key))).sort()
  // A config or file that cannot be read yields no password. `checkListeners` reports the error.
  const modulesOf = (key: string) => Result.getOrElse(parseJaas(properties.get(key)?.value ?? ""), () => [])
  const path = properties.get(JAAS_FILE)?.value
  const file =
    path === undefined ? undefined : Result.getOrUndefined(Result.flatMap(environment.readText(path), parseJaasFile))
  const section = file?.get(`${name.toLowerCase()}.KafkaServer`) ?? file?.get("KafkaServer") ?? []
  return [...keys.flatMap(modulesOf), ...section, ...modulesOf(JAAS_KEY)]
    .map(({ options }) => options.get("password"))
    .find((password) => password && !/\$\{.*\}/.test(password))
}

/**
 * Checks that the configured inter-broker listener exists. Otherwise the peer port would silently miss the TLS or
 * authentication that the operator intended for traffic between nodes.
 */
function checkInterBroker(properties: Properties): void {
  const named = properties.get(INTER_BROKER)
  const protocol = properties.get(PEER_PROTOCOL)
  const wanted = named ?? (protocol?.value.includes("SASL") ? protocol : undefined)
  if (wanted === undefined || interBrokerListener(properties) !== undefined) return
  throw usage(
    `In ${wanted.origin}: ${wanted.name} is ${wanted.value}, but no listener has that name. Set inter.broker.listener.name to a name in listeners.`
  )
}

/**
 * Gives the peer port the protection of both the controller listener and the inter-broker listener, because it carries
 * the traffic of both.
 */
function protectPeerPort(controller: KafkaListener, properties: Properties, resolution: Resolution): void {
  const { draft, origins } = resolution
  checkInterBroker(properties)
  const interBroker = interBrokerListener(properties) ?? controller
  if (usesTls(controller.protocol) || usesTls(interBroker.protocol)) {
    // Store the inter-broker listener's name first. The listener may have been selected through
    // `security.inter.broker.protocol`, which is overwritten below.
    if (interBroker !== controller && !draft.broker.has(INTER_BROKER)) {
      draft.broker.set(INTER_BROKER, interBroker.name)
      origins.set(INTER_BROKER, properties.get("listeners")!.origin)
    }
    draft.broker.set(PEER_PROTOCOL, "SSL")
    origins.set(PEER_PROTOCOL, properties.get("listeners")!.origin)
  }
  if (draft.clusterSecretFile !== undefined) return
  const saslListener = [controller, interBroker].find(({ protocol }) => usesSasl(protocol))
  if (saslListener === undefined) {
    // Kafka can tell a node's certificate from a client's, by ACLs or mapping rules. Here, only the secret can.
    const clientAuth = clientAuthOf({ text: (name) => properties.get(name)?.value.trim() }, controller)
    draft.peersWithoutSecret = clientAuth !== "required"
    return
  }
  const password = nodePassword(saslListener, properties, resolution)
  if (password === undefined) {
    throw usage(
      `The nodes use the ${saslListener.protocol} listener ${saslListener.name}, but its JAAS config has no ` +
        `password="…" for them. Add the same password on all nodes, or give them the same --cluster-secret-file.`
    )
  }
  draft.clusterSecret = secretOfPassword(password)
  origins.set("cluster-secret-file", "the nodes' JAAS password")
}

/**
 * Checks a peer port that the operator configured with `--peer`. It must not be less protected than the controller
 * listener.
 */
function checkOwnPeerPort({ name, protocol }: KafkaListener, { draft, problems }: Resolution): void {
  const subject = `The controller listener ${name} uses ${protocol}, but the peer port of --peer`
  if (usesTls(protocol) && draft.broker.get(PEER_PROTOCOL)?.endsWith("SSL") !== true) {
    problems.push(`${subject} has no TLS: set ${PEER_PROTOCOL}=SSL on all nodes, or remove that listener.`)
  }
  if (protocol !== "PLAINTEXT" && draft.clusterSecretFile === undefined) {
    problems.push(`${subject} has no secret: give all nodes the same --cluster-secret-file, or remove that listener.`)
  }
}

/** Resolves placeholders. An unresolvable placeholder is left unchanged, and fails the start when its value is read. */
function resolveProperties(given: ReadonlyArray<KafkaProperty>, { environment }: Resolution): Properties {
  const values = new Map(given.map(({ name, value }) => [name, value]))
  const resolve = ({ name, value }: KafkaProperty) =>
    Result.getOrElse(resolvePlaceholders(name, value, values, environment), () => value)
  return byName(given.map((property) => ({ ...property, value: resolve(property) })))
}

/** The broker configs so far, including those of `--set` and `CHRONIK_BROKER_*`, which override Kafka's properties. */
const propertiesOfDraft = ({ draft, origins }: Resolution): ReadonlyArray<KafkaProperty> =>
  [...draft.broker]
    .filter(([name]) => !MEMBERSHIP_KEYS.has(name))
    .map(([name, value]) => ({ name, value, where: `"${name}"`, origin: origins.get(name) ?? "a flag" }))

/**
 * Applies Kafka's cluster configs. It runs after all other sources have been read, because `--peer` overrides Kafka's
 * topology.
 */
export function applyKafkaCluster(given: ReadonlyArray<KafkaProperty>, resolution: Resolution): void {
  const properties = resolveProperties([...given, ...propertiesOfDraft(resolution)], resolution)
  const voters = properties.get(VOTERS)
  const controller = controllerListener(properties)
  if (resolution.draft.peers === undefined) {
    attempt(resolution, () => checkRoles(properties))
    attempt(resolution, () =>
      voters === undefined ? checkStandalone(properties) : applyVoters(voters, properties, resolution)
    )
    // Verify host names by default, as Kafka does, but only if the controller listener uses TLS. The certificates of
    // other listeners may name other hosts.
    const checksNames = usesTls(controller?.protocol ?? "PLAINTEXT")
    if (checksNames && !resolution.draft.broker.has(HOST_CHECK)) resolution.draft.broker.set(HOST_CHECK, "https")
  } else if (controller !== undefined) checkOwnPeerPort(controller, resolution)
}
