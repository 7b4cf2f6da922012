/** Protections that are configured in one source and could be lost in combination with another. */
import { listenersOf } from "@chronik-effect/server/config/Listeners.ts"
import { restrictsClients } from "@chronik-effect/server/config/Protection.ts"
import * as Result from "effect/Result"
import { expect, it } from "vitest"
import { settledWith } from "./Resolve.ts"

const MAP = "listener.security.protocol.map"

const valuesOf = (file: string, flags: Record<string, string>) =>
  settledWith({}, { "server.properties": file }, { config: "server.properties", ...flags }).values

it.each([
  [`${MAP}=PLAINTEXT:SASL_SSL`, {}],
  [`${MAP}=PLAINTEXT:SASL_SSL\nadvertised.listeners=PLAINTEXT://kafka:9092`, {}],
  ["listeners=PLAINTEXT://:9092", { set: `${MAP}=PLAINTEXT:SASL_SSL` }],
  [`${MAP}=PLAINTEXT:PLAINTEXT,SSL:SASL_SSL\nlisteners=PLAINTEXT://:9092`, { set: "listeners=SSL://:9093" }]
])("obeys the protocol map with %j and %j", (file, flags) => {
  const values = valuesOf(file, flags)
  expect(Result.getOrThrow(listenersOf(values, values.broker)).map(({ protocol }) => protocol)).toEqual(["SASL_SSL"])
  expect(restrictsClients(values)).toBe(true)
})

it("rejects a --listener that is weaker than the protocol map says", () => {
  const file = `listeners=OUTSIDE://:9092\n${MAP}=OUTSIDE:SSL`
  expect(() => valuesOf(file, { listener: "outside=0.0.0.0:9093" })).toThrow("gives OUTSIDE the protocol SSL")
  expect(valuesOf(file, { listener: "outside=0.0.0.0:9093,protocol=SASL_SSL" }).listeners).toHaveLength(1)
})

it("rejects --tls-client-ca if no port uses TLS", () => {
  const flags = { "tls-cert": "broker.pem", "tls-client-ca": "ca.pem" }
  expect(() => valuesOf("", flags)).toThrow("no listener uses TLS")
  expect(restrictsClients(valuesOf("listeners=SSL://:9093", flags))).toBe(true)
  expect(valuesOf("security.inter.broker.protocol=SSL", flags).broker.get("ssl.truststore.location")).toBe("ca.pem")
})

it("needs no cluster secret on loopback if every client is a super user", () => {
  const flags = { "node-id": "1", peer: "1@127.0.0.1:10092" }
  const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  const open = `${authorizer}\nsuper.users=User:ANONYMOUS`
  expect(restrictsClients(valuesOf(open, flags))).toBe(false)
  expect(() => valuesOf(authorizer, flags)).toThrow("--cluster-secret-file")
  expect(() => valuesOf(`${open}\nlisteners=SASL_PLAINTEXT://127.0.0.1:9092`, flags)).toThrow("--cluster-secret-file")
})

it.each([
  ["num.partitions=1", false],
  ["authorizer.class.name= ", false],
  ["authorizer.class.name=standard", true],
  ["authorizer.class.name=standard\nsuper.users=User:root", true],
  ["authorizer.class.name=standard\nsuper.users=User:root; User:ANONYMOUS", false],
  ["listeners=PLAINTEXT://:9092,SASL_PLAINTEXT://:9093", true],
  ["listeners=SSL://:9093", false],
  ["listeners=SSL://:9093\nssl.client.auth=none\nother=required", false],
  ["listeners=SSL://:9093\nlistener.name.ssl.ssl.client.auth= Requested ", true],
  ["listeners=PLAINTEXT://:9092\nssl.client.auth=required", false]
])("a node with %j restricts its clients: %s", (file, expected) => {
  const broker = new Map(file.split("\n").map((line) => line.split("=") as [string, string]))
  expect(restrictsClients({ ...valuesOf("", {}), broker })).toBe(expected)
})
