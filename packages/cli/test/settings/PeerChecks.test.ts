import { expect, it } from "vitest"
import { checkPeers } from "../../src/settings/PeerChecks.ts"
import { resolveSettings } from "../../src/settings/Sources.ts"

const FILES: Readonly<Record<string, string>> = { long: "0123456789abcdef\n", short: "x" }
const settled = (flags: Record<string, string>, set: ReadonlyArray<string> = []) =>
  resolveSettings({
    flags: new Map([
      ...Object.entries({ peer: "1@127.0.0.1:9093", ...flags }).map(([name, text]) => [name, [text]] as const),
      ["set", set]
    ]),
    env: {},
    readFile: (path) => FILES[path] ?? ""
  })
const SASL = { listener: "clients=127.0.0.1:9092,protocol=SASL_PLAINTEXT" }
const ACLS = ["authorizer.class.name=standard"]

it("requires a cluster secret on loopback if clients are authenticated or authorized", () => {
  expect(settled({}).warnings).toEqual([])
  const upgrade = /--cluster-secret-file.*--previous-cluster-secret-file none/
  expect(() => settled(SASL)).toThrow(upgrade)
  expect(() => settled({}, ACLS)).toThrow(upgrade)
  const mutual = ["ssl.client.auth=required", "ssl.truststore.location=ca.pem"]
  expect(() => settled({ listener: "a=127.0.0.1:9092,protocol=SSL" }, mutual)).toThrow(upgrade)
  expect(settled({ ...SASL, "cluster-secret-file": "long" }, ACLS).warnings).toEqual([])
})

it("accepts a loss only for named partitions, and only in a cluster", () => {
  const { values } = settled({ "accept-data-loss": "orders:3, audit.v1" })
  expect(values.acceptedLoss).toEqual(["orders:3", "audit.v1"])
  for (const text of ["*", "orders,", "orders:-1", "orders:03"])
    expect(() => settled({ "accept-data-loss": text })).toThrow("must name topics or partitions")
  expect(() => checkPeers({ ...values, peers: undefined })).toThrow("is for a node of a cluster")
})

it("accepts the previous secret only beside a new one, and warns", () => {
  const previous = { "previous-cluster-secret-file": "none" }
  expect(() => settled(previous)).toThrow("needs the new secret")
  const { values, warnings } = settled({ ...SASL, ...previous, "cluster-secret-file": "long" })
  expect(values.previousClusterSecret).toBe("none")
  expect(warnings).toEqual([expect.stringContaining("still accepts peers without a secret")])
})

it("rejects a short secret on a secured node that other hosts can reach, and warns otherwise", () => {
  const short = { "cluster-secret-file": "short" }
  expect(() => settled({ ...short, host: "0.0.0.0" }, ACLS)).toThrow("shorter than 16")
  expect(settled({ ...short, host: "0.0.0.0" }).warnings).toEqual([expect.stringContaining("shorter than 16")])
})

it("runs without a secret behind Kafka's controller listener only if it restricts no client", () => {
  const open = (set: ReadonlyArray<string>) => {
    const { values } = settled({ "cluster-secret-file": "long" }, set)
    return checkPeers({ ...values, clusterSecret: undefined, peersWithoutSecret: true })
  }
  const logins = ["listeners=SASL_PLAINTEXT://127.0.0.1:9092"]
  for (const set of [ACLS, [...ACLS, "allow.everyone.if.no.acl.found=true"], logins])
    expect(() => open(set)).toThrow(/bypass that on the peer port.*CHRONIK_PREVIOUS_CLUSTER_SECRET_FILE=none/)
  expect(open([...ACLS, "super.users=User:a;User:ANONYMOUS"])).toEqual([expect.stringContaining("can act as a node")])
})

it.each([
  [{ peer: "1@10.0.0.2:9093", listener: "a=10.0.0.2:9092" }, "10.0.0.2"],
  [{ peer: "1@node1:9093", listener: "a=0.0.0.0:9092" }, "0.0.0.0"],
  [{ peer: "1@127.0.0.1:9093", listener: "a=0.0.0.0:9092" }, "127.0.0.1"],
  [{ peer: "1@node1:9093", listener: "a=0.0.0.0:9092", host: "10.0.0.3" }, "10.0.0.3"]
])("binds the peer port where the other nodes look for it: %o", (flags, bound) => {
  const { values } = settled({ ...flags, "cluster-secret-file": "long" })
  expect(values.peerHost ?? values.host).toBe(bound)
})

it("names --host if the peer port stays on loopback and --peer points elsewhere", () => {
  const { warnings } = settled({ peer: "1@node1:9093", "cluster-secret-file": "long" })
  expect(warnings).toEqual([expect.stringContaining("--host 0.0.0.0")])
})

it("accepts --join-only only with another node to join", () => {
  expect(() => settled({ "join-only": "true" })).toThrow("--join-only needs a cluster to join")
  expect(settled({ "join-only": "true", peer: "1@127.0.0.1:9093,2@127.0.0.1:9193" }).values.joinsOnly).toBe(true)
})

it("warns while the peer port accepts plaintext beside TLS, and rejects that setting without TLS", () => {
  const allow = "security.inter.broker.allow.plaintext=true"
  expect(() => settled({}, [allow])).toThrow("needs security.inter.broker.protocol=SSL")
  expect(settled({}, [allow, "security.inter.broker.protocol=SSL"]).warnings.join()).toContain(
    "still accepts connections without TLS"
  )
})

it.each(["required", "requested"])("fails if client certificates are %s without a trust store", (mode) => {
  const flags = { listener: "a=127.0.0.1:9092,protocol=SSL", "cluster-secret-file": "long" }
  const warnings = (...set: ReadonlyArray<string>) => settled(flags, [`ssl.client.auth=${mode}`, ...set]).warnings
  expect(warnings).toThrow("would accept a client certificate from any public CA")
  expect(warnings("listener.name.a.ssl.truststore.location=ca.pem")).toEqual([])
})

it.each([
  ["its own address", "0.0.0.0", "127.0.0.1"],
  ["one other node", "127.0.0.1", "10.0.0.2"]
])("requires a cluster secret if %s is beyond loopback", (_, peerHost, host) => {
  const { values } = settled({})
  const peers = [...values.peers!, { node: 2, host, port: 9093 }]
  expect(() => checkPeers({ ...values, peerHost, peers })).toThrow("other hosts can reach need a shared secret")
})
