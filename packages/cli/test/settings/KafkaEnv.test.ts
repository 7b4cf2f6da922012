import { jaasUsers, parseJaas } from "@chronik-effect/core/config/Jaas.ts"
import * as Result from "effect/Result"
import { describe, expect, it } from "vitest"
import { PLAIN, settledWith } from "./Resolve.ts"

const brokerOf = (...given: Parameters<typeof settledWith>) => Object.fromEntries(settledWith(...given).values.broker)
const usersIn = (text: string | undefined) => Object.fromEntries(jaasUsers(Result.getOrThrow(parseJaas(text ?? ""))))

const FOR_OTHERS = {
  KAFKA_BOOTSTRAP_SERVERS: "kafka:9092",
  KAFKA_BROKERS: "kafka:9092",
  KAFKA_SECURITY_PROTOCOL: "SASL_SSL",
  KAFKA_SASL_MECHANISM: "PLAIN",
  KAFKA_SASL_PASSWORD: "secret",
  KAFKA_SERVICE_HOST: "10.0.0.1",
  KAFKA_PORT: "tcp://10.0.0.1:9092",
  KAFKA_CONTROLLER_SERVICE_HOST: "10.0.0.2",
  KAFKA_CONTROLLER_PORT_9093_TCP_ADDR: "10.0.0.2"
}

describe("without --kafka-env", () => {
  it("names the broker settings and the flag, and applies none", () => {
    const env = { KAFKA_SUPER_USERS: "User:admin", KAFKA_CFG_NODE_ID: "7", KAFKA_CLIENT_PASSWORDS: "secret" }
    const { values, warnings } = settledWith(env, {}, {})
    expect([values.nodeId, values.broker.size]).toEqual([1, 0])
    expect(warnings).toEqual([
      "These broker settings in the environment are ignored: KAFKA_CFG_NODE_ID, KAFKA_CLIENT_PASSWORDS, KAFKA_SUPER_USERS. Add --kafka-env to apply them."
    ])
  })

  it("is silent about variables of clients and of Kubernetes", () => {
    const shared = { KAFKA_SSL_TRUSTSTORE_LOCATION: "ca.pem", KAFKA_SASL_JAAS_CONFIG: "x", KAFKA_HEAP_OPTS: "-Xmx1g" }
    expect(settledWith({ ...FOR_OTHERS, ...shared }, {}, {}).warnings).toEqual([])
  })
})

describe("with --kafka-env", () => {
  it("has the images' defaults, and is silent about variables of clients and of Kubernetes", () => {
    expect(settledWith(FOR_OTHERS)).toMatchObject({
      values: { host: "0.0.0.0", advertised: { host: "localhost" }, dataDir: "/var/lib/kafka/data" },
      warnings: []
    })
    const mounts = { "/proc/self/mounts": "overlay / overlay rw 0 0\n/dev/sda1 /bitnami/kafka ext4 rw 0 0\n" }
    expect(settledWith({}, mounts).values.dataDir).toBe("/bitnami/kafka/data")
  })

  it("lets variables win over a mounted file, and CHRONIK_* over variables", () => {
    const files = { "/mnt/shared/config/server.properties": "num.partitions=2\nnode.id=3\ndelete.topic.enable=false" }
    const env = { CHRONIK_KAFKA_ENV: "true", KAFKA_NUM_PARTITIONS: "5", KAFKA_NODE_ID: "4", CHRONIK_NODE_ID: "6" }
    const { values, origins } = settledWith(env, files, {})
    expect(Object.fromEntries(values.broker)).toEqual({ "num.partitions": "5", "delete.topic.enable": "false" })
    expect([values.nodeId, origins.get("num.partitions")]).toEqual([6, "KAFKA_NUM_PARTITIONS"])
  })

  it("translates names and escapes, and binds the advertised ports", () => {
    const broker = brokerOf({
      KAFKA_ADVERTISED_LISTENERS: "SASL_PLAINTEXT://kafka:9092",
      KAFKA_LISTENER_NAME_SASL__PLAINTEXT_SCRAM___SHA___256_SASL_JAAS_CONFIG: `${PLAIN} \\\n  user_a="b\\u00e4";\n`
    })
    expect(broker.listeners).toBe("SASL_PLAINTEXT://0.0.0.0:9092")
    expect(usersIn(broker["listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"])).toEqual({ a: "bä" })
  })

  it("reads Apache's and Confluent's stores, credential files and JAAS file", () => {
    const env = {
      KAFKA_ADVERTISED_LISTENERS: "SASL_SSL://kafka:9092",
      KAFKA_SSL_KEYSTORE_FILENAME: "broker.p12",
      KAFKA_SSL_KEYSTORE_CREDENTIALS: "creds",
      KAFKA_OPTS: "-Xss1m -Djava.security.auth.login.config=/jaas.conf"
    }
    const files = { "/etc/kafka/secrets/creds": "secret\n", "/jaas.conf": `KafkaServer { ${PLAIN} user_a="b"; };` }
    expect(brokerOf(env, files)).toMatchObject({
      "ssl.keystore.location": "/etc/kafka/secrets/broker.p12",
      "ssl.keystore.password": "secret",
      "java.security.auth.login.config": "/jaas.conf"
    })
  })

  it("reads Bitnami's users and certificates, and requires client certificates as that image does", () => {
    const env = {
      KAFKA_CFG_LISTENERS: "CLIENT://:9092,INTERNAL://:9093,SSL://:9094",
      KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP: "CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_SSL,SSL:SSL",
      KAFKA_CLIENT_USERS: "alice,bob",
      KAFKA_CLIENT_PASSWORDS_FILE: "/passwords",
      KAFKA_INTER_BROKER_PASSWORD: "nodes",
      KAFKA_CERTIFICATE_PASSWORD: "store",
      KAFKA_TLS_INTERNAL_CLIENT_AUTH: "requested"
    }
    const broker = brokerOf(env, {
      "/passwords": 'a"1,b\\2\n',
      "/opt/bitnami/kafka/config/certs/kafka.keystore.jks": ""
    })
    const clients = { alice: 'a"1', bob: "b\\2" }
    expect(usersIn(broker["listener.name.client.scram-sha-512.sasl.jaas.config"])).toEqual(clients)
    expect(usersIn(broker["listener.name.internal.plain.sasl.jaas.config"])).toEqual({ ...clients, user: "nodes" })
    expect(broker).toMatchObject({
      "ssl.client.auth": "required",
      "listener.name.internal.ssl.client.auth": "requested",
      "ssl.keystore.location": "/opt/bitnami/kafka/config/certs/kafka.keystore.jks",
      "ssl.truststore.password": "store"
    })
  })

  it("never sets Bitnami's default password", () => {
    const broker = brokerOf({ KAFKA_CFG_LISTENERS: "SASL_PLAINTEXT://:9092" })
    expect(Object.keys(broker).filter((name) => name.includes("jaas"))).toEqual([])
  })

  it("prefers KAFKA_X to KAFKA_CFG_X, with a warning", () => {
    const { values, warnings } = settledWith({
      KAFKA_BROKER_ID: "3",
      KAFKA_CFG_BROKER_ID: "4",
      KAFKA_NUM_PARTITIONS: "5",
      KAFKA_CFG_NUM_PARTITIONS: "6"
    })
    expect([values.nodeId, values.broker.get("num.partitions"), warnings.length]).toEqual([3, "5", 2])
  })

  it.each([
    [{ CLUSTER_ID: "a" }, []],
    [{ KAFKA_KRAFT_CLUSTER_ID: "a" }, []],
    [{ CLUSTER_ID: "a", KAFKA_CLUSTER_ID: "b" }, ["KAFKA_CLUSTER_ID"]],
    [{ CLUSTER_ID: "b", KAFKA_CLUSTER_ID: "a", KAFKA_CFG_NODE_ID: "1" }, ["CLUSTER_ID"]]
  ])("takes the cluster id from %j", (env, unused) => {
    const { values, warnings } = settledWith(env)
    expect(values.clusterId).toBe("a")
    expect(warnings).toEqual(unused.map((name) => `These variables have no effect in chronik-effect: ${name}.`))
  })

  it("names harmless variables once", () => {
    expect(settledWith({ KAFKA_HEAP_OPTS: "-Xmx1g", KAFKA_JMX_PORT: "9999" }).warnings).toEqual([
      "These variables have no effect in chronik-effect: KAFKA_HEAP_OPTS, KAFKA_JMX_PORT."
    ])
  })

  it.each([
    [{ KAFKA_NODE_ID_COMMAND: "hostname" }, "KAFKA_NODE_ID_COMMAND contains a shell command"],
    [{ KAFKA_OPTS: "-Djavax.net.ssl.trustStore=/ca.jks" }, "KAFKA_OPTS sets javax.net.ssl.trustStore"],
    [{ KAFKA_HEAP_OPTS: "-Xmx1g -Djavax.net.ssl.trustStore=/ca.jks" }, "KAFKA_HEAP_OPTS sets javax.net.ssl.trustStore"],
    [{ KAFKA_SUPER_USERS: "User:a", KAFKA_CFG_SUPER_USERS: "User:b" }, "give super.users different values"],
    [{ KAFKA_SSL_KEY_CREDENTIALS: "creds" }, "Cannot read the KAFKA_SSL_KEY_CREDENTIALS file /etc/kafka/secrets/creds"],
    [{ KAFKA_TLS_OUTSIDE_CLIENT_AUTH: "required" }, "a listener that this node does not have"],
    [
      { KAFKA_LISTENERS: "SASL_PLAINTEXT://:9092", KAFKA_CLIENT_USERS: "a,b", KAFKA_CLIENT_PASSWORDS: "c" },
      "one password per user"
    ],
    [{ KAFKA_CFG_LISTENERS: "PLAINTEXT://:9092", ALLOW_PLAINTEXT_LISTENER: "no" }, "ALLOW_PLAINTEXT_LISTENER forbids"],
    [{ KAFKA_PRINCIPAL_BUILDER_CLASS: "com.example.Builder" }, "KAFKA_PRINCIPAL_BUILDER_CLASS"]
  ])("rejects %j", (env, message) => {
    expect(() => settledWith(env)).toThrow(message)
  })
})

it.each([
  ["message.max.bytes", "50000000", "16711680"],
  ["fetch.max.bytes", "2147483647", "16777216"],
  ["queued.max.request.bytes", "5000000000", "268435456"]
])("lowers %s=%s to the limit, with a warning", (name, given, limit) => {
  const variable = `KAFKA_${name.toUpperCase().replaceAll(".", "_")}`
  const { values, warnings } = settledWith({ [variable]: given })
  expect(values.broker.get(name)).toBe(limit)
  expect(warnings).toEqual([expect.stringContaining(`${name}=${given} is lowered to ${limit}`)])
  expect(settledWith({ [variable]: limit }).warnings).toEqual([])
  expect(() => settledWith({ [variable]: "9".repeat(19) })).toThrow("Not a number")
})
