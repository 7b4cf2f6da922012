import { describe, expect, it } from "vitest"
import { settledWith } from "./Resolve.ts"

const FILE = "/mnt/shared/config/server.properties"
const SECURED = [
  "listeners=LOGIN://:1,TLS://:2",
  "listener.security.protocol.map=LOGIN:SASL_PLAINTEXT,TLS:SSL",
  "ssl.client.auth=required",
  "ssl.truststore.location=/ca.pem",
  "ssl.cipher.suites=TLS_AES_256_GCM_SHA384",
  "sasl.oauthbearer.jwks.endpoint.url=file:/keys.json",
  "sasl.oauthbearer.expected.audience=kafka",
  "sasl.oauthbearer.expected.issuer=us",
  "allow.everyone.if.no.acl.found=true"
]
const inFile = (name: string, lines = SECURED) => settledWith({}, { [FILE]: [...lines, `${name}=`].join("\n") })
const inVariable = (name: string, lines = SECURED) =>
  settledWith({ [`KAFKA_${name.toUpperCase().replaceAll(".", "_")}`]: "" }, { [FILE]: lines.join("\n") })

describe.each([
  ["a file", inFile],
  ["a variable", inVariable]
])("an empty value in %s", (_, settled) => {
  it.each([
    "sasl.enabled.mechanisms",
    "listener.name.login.sasl.enabled.mechanisms",
    "listener.name.login.plain.sasl.jaas.config",
    "sasl.oauthbearer.sub.claim.name",
    "ssl.client.auth",
    "listener.name.tls.ssl.client.auth",
    "ssl.principal.mapping.rules",
    "ssl.truststore.location",
    "listener.name.tls.ssl.truststore.location",
    "connections.max.reauth.ms",
    "max.connections",
    "security.inter.broker.protocol",
    "inter.broker.listener.name",
    "node.id"
  ])("is rejected for %s", (name) => {
    expect(() => settled(name)).toThrow(new RegExp(`${name}|KAFKA_${name}`, "i"))
  })

  it("overrides the node's value for one listener, and an earlier value", () => {
    const name = "listener.name.tls.ssl.cipher.suites"
    expect(settled(name).values.broker.get(name)).toBe("")
    expect(settled("allow.everyone.if.no.acl.found").values.broker.has("allow.everyone.if.no.acl.found")).toBe(false)
  })

  it.each([
    "sasl.enabled.mechanisms",
    "ssl.principal.mapping.rules",
    "ssl.truststore.location",
    "ssl.keystore.type",
    "listener.name.unused.ssl.keystore.location",
    "authorizer.class.name",
    "principal.builder.class"
  ])("is harmless for %s without TLS and SASL", (name) => {
    expect(settled(name, ["listeners=PLAINTEXT://:1"]).warnings).toEqual([])
  })
})

it("an empty list of listeners is rejected in a file, and counts as unset in a variable, as in Kafka's images", () => {
  expect(() => inFile("listeners")).toThrow('"listeners"')
  expect(inVariable("listeners").values.broker.get("listeners")).toBe("LOGIN://:1,TLS://:2")
})

it("an empty allowlist.pattern allows no variable", () => {
  const lines = [
    "config.providers=env",
    "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    `broker.rack=\${env:RACK}`
  ]
  expect(() => inFile("config.providers.env.param.allowlist.pattern", lines)).toThrow("does not match")
})
