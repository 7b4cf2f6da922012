import { readFileSync } from "node:fs"
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import * as Result from "effect/Result"
import { expect, it } from "vitest"
import { secretOfPassword } from "../../src/settings/PeerChecks.ts"
import { PLAIN, settledWith } from "./Resolve.ts"

const NODE = [
  "process.roles=broker,controller",
  "node.id=2",
  "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093",
  "controller.listener.names=CONTROLLER",
  "listeners=CLIENT://:9092,CONTROLLER://10.0.0.2:19093",
  "inter.broker.listener.name=CLIENT",
  "listener.security.protocol.map=CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT"
]
const FILES = {
  "/jaas.conf": `KafkaServer { ${PLAIN} username="node" password="of-the-file"; };`,
  "/secret": "a secret of more than sixteen characters"
}
const protocols = (client: string, controller: string) =>
  `listener.security.protocol.map=CLIENT:${client},CONTROLLER:${controller}`

const settled = (lines: ReadonlyArray<string>, flags: Record<string, string> = {}) =>
  settledWith(
    { NODE_PASSWORD: "of-the-variable" },
    { ...FILES, "server.properties": [...NODE, ...lines].join("\n") },
    { config: "server.properties", ...flags }
  )

it("turns voters into peers and the controller listener into the peer port, and warns that it is open", () => {
  const { values, warnings } = settled([])
  expect(values.peers?.map(({ node, host }) => `${node}@${host}`)).toEqual(["1@a", "2@b", "3@c"])
  expect(values).toMatchObject({ peerHost: "10.0.0.2", peerPort: 19_093, peersWithoutSecret: true })
  expect(warnings).toEqual([expect.stringContaining("any process that can connect to it can act as a node")])
})

it.each([
  [["controller.quorum.voters=2@b:9093"]],
  [["controller.quorum.voters=", "controller.quorum.bootstrap.servers=localhost:19093"]]
])("starts a node that names only itself without a peer port: %j", (lines) => {
  expect(settled(lines).values.peers).toBeUndefined()
})

it.each([
  [
    "of-the-key",
    [
      protocols("PLAINTEXT", "SASL_PLAINTEXT"),
      `listener.name.controller.plain.sasl.jaas.config=${PLAIN} password="of-the-key";`
    ]
  ],
  ["of-the-file", [protocols("SASL_PLAINTEXT", "PLAINTEXT"), "java.security.auth.login.config=/jaas.conf"]],
  [
    "of-the-variable",
    [
      protocols("PLAINTEXT", "SASL_PLAINTEXT"),
      "config.providers=env",
      "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
      `listener.name.controller.plain.sasl.jaas.config=${PLAIN} password="\${env:NODE_PASSWORD}";`
    ]
  ]
])("derives the cluster secret from the nodes' password: %s", (password, lines) => {
  const { values } = settled(lines)
  expect([values.clusterSecret, values.peersWithoutSecret]).toEqual([secretOfPassword(password), undefined])
})

it.each([protocols("SSL", "PLAINTEXT"), protocols("PLAINTEXT", "SSL")])("uses TLS between nodes for %s", (line) => {
  expect(settled([line]).values.broker.get("security.inter.broker.protocol")).toBe("SSL")
})

it.each(["CLIENT://:9094,CONTROLLER://:9093", "CLIENT://:9092,CONTROLLER://:9094"])(
  "moves the default admin port out of the way of %s",
  (listeners) => {
    expect(settled([`listeners=${listeners}`]).values.admin).toMatchObject({ port: 0 })
  }
)

it("checks host names on a TLS controller listener, unless an empty variable switches that off", () => {
  const files = { "/mnt/shared/config/server.properties": [...NODE, protocols("PLAINTEXT", "SSL")].join("\n") }
  const checkOf = (env: Record<string, string>) =>
    settledWith(env, files).values.broker.get("ssl.endpoint.identification.algorithm")
  expect([checkOf({}), checkOf({ KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: "" })]).toEqual(["https", ""])
})

it("protects the peer port as --set overrides the file", () => {
  const { broker } = settled([], { set: protocols("PLAINTEXT", "SSL") }).values
  expect(broker.get("security.inter.broker.protocol")).toBe("SSL")
  expect(() => settled([], { set: protocols("PLAINTEXT", "SASL_PLAINTEXT") })).toThrow("has no password")
})

it("needs a secret if Kafka would identify nodes by their certificates", () => {
  const lines = [protocols("PLAINTEXT", "SSL")]
  const required = [...lines, "listener.name.controller.ssl.client.auth=required"]
  expect(settled(lines).values.peersWithoutSecret).toBe(true)
  expect(() => settled(required)).toThrow("need a shared secret")
  expect(settled(required, { "cluster-secret-file": "/secret" }).values.clusterSecret).toBeDefined()
})

it("needs a secret if only its clients log in", () => {
  const lines = [
    "listeners=CLIENT://:9092,OUTSIDE://:9095,CONTROLLER://:9093",
    `${protocols("PLAINTEXT", "PLAINTEXT")},OUTSIDE:SASL_PLAINTEXT`
  ]
  expect(() => settled(lines)).toThrow("could bypass that on the peer port")
})

it("remembers the inter-broker listener that security.inter.broker.protocol names", () => {
  const lines = [
    ...NODE.filter((line) => !line.startsWith("inter.broker")),
    "listeners=SSL://:1,SASL_SSL://:2,CONTROLLER://:3",
    "security.inter.broker.protocol=SASL_SSL"
  ]
  const flags = { config: "a.properties", "cluster-secret-file": "/secret" }
  const { broker } = settledWith({}, { ...FILES, "a.properties": lines.join("\n") }, flags).values
  expect(broker.get("inter.broker.listener.name")).toBe("SASL_SSL")
})

it("prefers --cluster-secret-file and --peer", () => {
  const { clusterSecret } = settled([protocols("PLAINTEXT", "SASL_PLAINTEXT")], {
    "cluster-secret-file": "/secret"
  }).values
  expect(new TextDecoder().decode(clusterSecret)).toBe(FILES["/secret"])
  expect(settled(["process.roles=broker"], { peer: "2@127.0.0.1:1" }).values.peers).toHaveLength(1)
  expect(() => settled([protocols("PLAINTEXT", "SSL")], { peer: "2@127.0.0.1:1" })).toThrow(
    /has no TLS.*has no secret/s
  )
})

it.each([
  [["process.roles=controller"], '"process.roles"'],
  [["process.roles=broker"], '"process.roles"'],
  [["node.id=4"], "does not list this node"],
  [["inter.broker.listener.name=CLEINT"], "inter.broker.listener.name is CLEINT"],
  [["inter.broker.listener.name=", "security.inter.broker.protocol=SASL_PLAINTEXT"], "no listener has that name"],
  [["listeners=CLIENT://:9092"], "requires a controller listener"],
  [[protocols("PLAINTEXT", "SASL")], "requires a controller listener"],
  [[protocols("PLAINTEXT", "SASL_PLAINTEXT")], "has no password"],
  [[protocols("SASL_PLAINTEXT", "PLAINTEXT")], "has no password"],
  [
    ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"],
    "could bypass that on the peer port"
  ],
  [["controller.quorum.voters=", "controller.quorum.bootstrap.servers=a:19093"], "a dynamic quorum is not supported"],
  [["controller.quorum.voters=", "zookeeper.connect=zookeeper:2181"], '"zookeeper.connect"']
])("rejects %j", (lines, message) => {
  expect(() => settled(lines)).toThrow(message)
})

/** The variables of a file in `deploy/` that have a literal value; of several with one name, the last. */
function variablesOf(file: string): Record<string, string> {
  const text = readFileSync(new URL(`../../../../deploy/${file}`, import.meta.url), "utf8")
  const found = text.matchAll(/((?:KAFKA|CHRONIK)_\w+)(?:: |, value: ")([^"\n]+)/g)
  return Object.fromEntries(Array.from(found, ([, name, value]) => [name, value!.replace(/\$\(\w+\)/g, "0")]))
}

const SECRETS = Object.fromEntries(
  ["cluster", "admin", "password"].map((name) => [`/etc/kafka/secrets/${name}`, name.repeat(9)])
)

it("deploy/statefulset.yaml has logins and ACLs", () => {
  const { values } = settledWith(variablesOf("statefulset.yaml"), SECRETS)
  const { broker } = values
  expect(Result.getOrThrow(listenersOf(values, broker))).toMatchObject([{ protocol: "SASL_PLAINTEXT" }])
  expect(Object.fromEntries(broker)).toMatchObject({ "authorizer.class.name": "standard", "super.users": "User:admin" })
})

it.each([
  ["compose.yaml", undefined, 0],
  ["compose.cluster.yaml", 3, 1],
  ["statefulset.yaml", 3, 0]
])("accepts the settings of deploy/%s", (file, nodes, warnings) => {
  const result = settledWith(variablesOf(file), SECRETS)
  expect([result.values.peers?.length, result.warnings.length]).toEqual([nodes, warnings])
})
