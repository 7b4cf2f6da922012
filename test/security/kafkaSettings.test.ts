/**
 * Every broker config of Apache Kafka 4.4.0 is obeyed, harmless or rejected, from every source and at run time.
 *
 * `kafkaBrokerKeys.txt` holds the names in `kafka.server.KafkaConfig.configDef()`, internal ones included.
 */
import { readFileSync } from "node:fs"
import { BROKER_CONFIGS } from "@chronik-effect/core/config/BrokerConfigDefinitions.ts"
import { runTimeProblem, verdictOf } from "@chronik-effect/core/config/SettingRule.ts"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { makeNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { restrictsClients } from "@chronik-effect/server/config/Protection.ts"
import { Result } from "effect"
import { describe, expect, it } from "vitest"
import { resolveSettings } from "../../packages/cli/src/settings/Sources.ts"

const KEYS = readFileSync(new URL("kafkaBrokerKeys.txt", import.meta.url), "utf8")
  .trim()
  .split("\n")
const PREFIX = "listener.name.secure."
const words = (text: string) => text.trim().split(/\s+/)

const REJECTED = words(`alter.config.policy.class.name client.quota.callback.class controller.quorum.auto.join.enable
  controller.quorum.bootstrap.servers controller.quorum.voters cordoned.log.dirs create.topic.policy.class.name
  principal.builder.class sasl.oauthbearer.jwt.validator.class sasl.server.callback.handler.class security.providers
  ssl.engine.factory.class ssl.keymanager.algorithm ssl.provider ssl.trustmanager.algorithm`)
/** Obeyed for the whole node, and rejected for one listener. */
const NODE_WIDE =
  words(`authorizer.class.name config.providers delegation.token.expiry.time.ms delegation.token.max.lifetime.ms
  delegation.token.secret.key max.connections.per.ip max.connections.per.ip.overrides sasl.server.max.receive.size
  security.inter.broker.protocol`)
const PER_LISTENER = words(`connection.failed.authentication.delay.ms connections.max.reauth.ms
  max.connection.creation.rate max.connections
  sasl.enabled.mechanisms sasl.jaas.config
  sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer
  sasl.oauthbearer.clock.skew.seconds sasl.oauthbearer.expected.audience
  sasl.oauthbearer.expected.issuer sasl.oauthbearer.jwks.endpoint.refresh.ms sasl.oauthbearer.jwks.endpoint.url
  sasl.oauthbearer.sub.claim.name ssl.allow.dn.changes ssl.allow.san.changes ssl.cipher.suites ssl.client.auth
  ssl.enabled.protocols ssl.endpoint.identification.algorithm ssl.key.password ssl.keystore.certificate.chain ssl.keystore.key
  ssl.keystore.location ssl.keystore.password ssl.keystore.type ssl.principal.mapping.rules ssl.truststore.certificates
  ssl.truststore.location ssl.truststore.password ssl.truststore.type`)

const ofClass = (kind: string, prefix = "") => KEYS.filter((key) => verdictOf(prefix + key, "x").kind === kind)

const settled = (source: { file?: string; text?: string; set?: ReadonlyArray<string>; env?: Record<string, string> }) =>
  resolveSettings({
    flags: new Map([...(source.file ? [["config", [source.file]] as const] : []), ["set", source.set ?? []]]),
    env: source.env ?? {},
    readFile: () => source.text ?? ""
  })
const properties = (...lines: ReadonlyArray<string>) => settled({ file: "server.properties", text: lines.join("\n") })
const messageOf = (run: () => unknown): string => String(Result.getOrThrow(Result.flip(Result.try(run))))

describe("every Kafka broker config", () => {
  it("is classified", () => {
    expect(KEYS).toHaveLength(379)
    expect([...ofClass("unknown"), ...ofClass("unknown", PREFIX)]).toEqual([])
    expect(ofClass("rejected")).toEqual(REJECTED)
    expect(ofClass("obeyed")).toEqual(expect.arrayContaining([...NODE_WIDE, ...PER_LISTENER]))
    expect(ofClass("obeyed").filter((key) => !BROKER_CONFIGS.has(key))).toEqual(["config.providers"])
  })

  it("is classified with a listener prefix", () => {
    expect(ofClass("obeyed", PREFIX)).toEqual(PER_LISTENER)
    expect(ofClass("rejected", PREFIX)).toEqual([...REJECTED, ...NODE_WIDE].sort())
  })

  it("that is rejected is named in one error with all others, from any source", async () => {
    const names = [...ofClass("rejected"), ...ofClass("rejected", PREFIX).map((key) => PREFIX + key)].filter(
      // A server.properties file may form a cluster with these.
      (name) => !name.startsWith("controller.quorum.")
    )
    const fromLibrary = await startEmbedded({ config: Object.fromEntries(names.map((name) => [name, "x"])) }).catch(
      String
    )
    const open = names.filter((name) => !name.includes("secret"))
    for (const [message, expected] of [
      [fromLibrary, names],
      [messageOf(() => properties(...names.map((name) => `${name}=x`))), names],
      [
        messageOf(() =>
          settled({ file: "a.toml", text: `[broker]\n${names.map((name) => `"${name}"="x"`).join("\n")}` })
        ),
        names
      ],
      [messageOf(() => settled({ set: open.map((name) => `${name}=x`) })), open]
    ] as const) {
      for (const name of expected) expect(message).toContain(`${name} `)
    }
    expect(() => settled({ set: ["controller.quorum.voters=1@a:1"] })).toThrow("--peer")
  })

  it("that is harmless is accepted, and named in one warning", () => {
    const harmless = ofClass("harmless").filter((key) => !BROKER_CONFIGS.has(key))
    const { values, warnings } = properties(
      ...harmless.filter((key) => !key.includes("kerberos")).map((key) => `${key}=x`)
    )
    expect(warnings).toEqual([expect.stringContaining("sasl.mechanism.inter.broker.protocol")])
    expect(Result.isSuccess(makeNodeConfig(values))).toBe(true)
    expect(Result.isSuccess(makeNodeConfig({ broker: new Map(harmless.map((key) => [key, "x"])) }))).toBe(true)
  })

  it("about security changes at run time only if the change takes effect", () => {
    const accepted = (keys: ReadonlyArray<string>, prefix: string) =>
      keys.filter((key) => runTimeProblem(prefix + key, "x", "SECURE:SSL") === undefined)
    const security = [...REJECTED, ...NODE_WIDE, ...PER_LISTENER]
    expect(accepted(security, PREFIX)).toEqual(
      PER_LISTENER.filter((key) => /store|key\.password|max\.connection/.test(key))
    )
    expect(accepted(security, "listener.name.other.")).toEqual([])
    expect(accepted(security, "").filter((key) => BROKER_CONFIGS.get(key)?.mutability !== "read-only")).toEqual(
      words("max.connections.per.ip max.connections.per.ip.overrides max.connection.creation.rate max.connections")
    )
  })
})

describe("combined settings", () => {
  const LISTENERS = "listeners=PLAINTEXT://:1,SASL_SSL://:2"

  it.each([
    ["listener.name.sasl_sl.ssl.client.auth=required", "Use one of PLAINTEXT, SASL_SSL"],
    ["listener.name.plaintext.ssl.client.auth=required", "requires TLS"],
    ["listener.name.sasl_ssl.ssl.client.auth=yes", "must be one of"],
    ["ssl.client.auht=required", 'Did you mean "ssl.client.auth"?'],
    ["sasl.enabled.mechanisms=GSSAPI", "must be one of"],
    ["sasl.kerberos.service.name=kafka", "configures Kerberos"],
    ["sasl.enabled.mechanisms=OAUTHBEARER", "Set sasl.oauthbearer.jwks.endpoint.url"],
    ["sasl.oauthbearer.jwks.endpoint.url=file:/keys.json", "Set sasl.oauthbearer.expected.issuer."],
    ["sasl.oauthbearer.jwks.endpoint.url=file:/keys.json", "Set sasl.oauthbearer.expected.audience."],
    ["ssl.enabled.protocols=TLSv1.1", "Expected TLSv1.2"],
    ["max.connections.per.ip.overrides=example.com:1", "Expected IP addresses"],
    ["sasl.jaas.config=com.example.LdapLoginModule required;", "login module other than"]
  ])("%s is rejected", (line, expected) => {
    expect(() => properties(LISTENERS, line)).toThrow(expected)
  })

  it.each(["audience", "issuer"])("need an expected %s if it must be verified", (claim) => {
    const strict = `sasl.oauthbearer.allow.unverified.${claim}=false`
    const keys = [
      "sasl.oauthbearer.jwks.endpoint.url=file:/keys.json",
      "sasl.oauthbearer.allow.unverified.audience=true",
      "sasl.oauthbearer.allow.unverified.issuer=true"
    ].join("\n")
    for (const prefix of ["", "listener.name.sasl_ssl.oauthbearer."])
      expect(() => properties(LISTENERS, keys, prefix + strict)).toThrow(`Set sasl.oauthbearer.expected.${claim}.`)
    for (const lines of [[strict], [keys], [keys, strict, `sasl.oauthbearer.expected.${claim}=a`]])
      expect(properties(LISTENERS, ...lines).warnings).toEqual([])
  })

  it("accept a typical secured Kafka configuration", () => {
    const { values } = properties(
      LISTENERS,
      ...words(`inter.broker.listener.name=SASL_SSL sasl.mechanism.inter.broker.protocol=PLAIN ssl.keystore.type=pkcs12
        ssl.endpoint.identification.algorithm= ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1 ssl.truststore.type=JKS
        sasl.kerberos.service.name=kafka sasl.enabled.mechanisms=PLAIN listener.name.sasl.ssl.ssl.client.auth=required
        ssl.truststore.location=/trust.jks`)
    )
    expect(Result.getOrThrow(makeNodeConfig(values)).broker.text("listener.name.sasl_ssl.ssl.client.auth")).toBe(
      "required"
    )
  })

  it("warn that ssl.client.auth does not apply to SASL_SSL, unlike --tls-client-ca", () => {
    expect(properties(LISTENERS, "ssl.client.auth=required").warnings.join()).toContain(
      "does not apply to the SASL_SSL"
    )
    const { values } = settled({ set: [LISTENERS], env: { CHRONIK_TLS_CLIENT_CA: "ca.pem" } })
    expect(values.broker.get("listener.name.sasl_ssl.ssl.client.auth")).toBe("required")
  })

  it("detect a restriction that a placeholder enables, and leave a secret's placeholder unresolved until the start", () => {
    const text = [
      "config.providers=env",
      "config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider",
      "ssl.truststore.location=/ca.pem",
      ...["listeners", "ssl.client.auth", "ssl.key.password"].map((name) => `${name}=\${env:${name}}`)
    ].join("\n")
    const env = { listeners: "SSL://:1", "ssl.client.auth": "required", "ssl.key.password": "hunter2" }
    const { values } = settled({ file: "a.properties", text, env })
    expect(restrictsClients(values)).toBe(true)
    expect([...values.broker.values()]).not.toContain("hunter2")
  })

  it("reject a single node with one role, and plaintext peers if the inter-broker listener uses TLS", () => {
    expect(() => settled({ set: ["process.roles=broker"] })).toThrow("process.roles must be broker,controller")
    const broker = new Map([
      ["listeners", "SSL://:1"],
      ["inter.broker.listener.name", "SSL"]
    ])
    const peers = [{ node: 1, host: "127.0.0.1", port: 2 }]
    expect(() => Result.getOrThrow(makeNodeConfig({ broker, peers }))).toThrow("Set security.inter.broker.protocol=SSL")
  })

  it.each([
    ["a.toml", '[broker]\n"sasl.jaas.config" = "required user_a="hunter2";"'],
    ["a.properties", 'sasl.jaas.config=required user_a="hunter2'],
    ["a.properties", `ssl.keystore.key=${"hunter2".repeat(5_000)}`],
    ["a.properties", `sasl.jaas.config=required user_a="\${hunter2:x}";`],
    ["a.properties", "sasl.oauthbearer.jwks.endpoint.url=https://a:hunter2@example.com/keys"]
  ])("show no secret in an error about %s (%#)", (file, text) => {
    expect(messageOf(() => settled({ file, text }))).not.toContain("hunter2")
  })

  it("show no line of a key in a warning", () => {
    expect(properties("ssl.keystore.key=-----BEGIN", "MIIEvhunter2").warnings.join()).not.toContain("hunter2")
  })
})
