/**
 * Compares listeners with different security settings. Both brokers get the same `server.properties`. Clients try every
 * listener with each certificate or none, and with each user. Then the test changes a key store on both brokers at run
 * time.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { connect, type Socket } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect as connectTls, type TLSSocket } from "node:tls"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { decodeResponse, encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { SaslHandshakeApi } from "@chronik-effect/core/protocol/messages/17_SaslHandshake.ts"
import { SaslAuthenticateApi } from "@chronik-effect/core/protocol/messages/36_SaslAuthenticate.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { signedCertificates } from "../../../packages/cli/src/commands/cert/Cert.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../support/BrokerProcess.ts"
import { startKafka } from "./Brokers.ts"

const PROTOCOLS = {
  PLAINTEXT: "PLAINTEXT",
  INSIDE: "SASL_PLAINTEXT",
  OUTSIDE: "SASL_SSL",
  LOGIN: "SASL_SSL",
  MUTUAL: "SSL"
} as const
type Name = keyof typeof PROTOCOLS
type Ports = Readonly<Record<Name | "CONTROLLER", number>>
type Files = ReadonlyMap<string, string>

const NAMES = Object.keys(PROTOCOLS) as ReadonlyArray<Name>
const MODULES = "org.apache.kafka.common.security"
const plainUsers = (options: string) => `${MODULES}.plain.PlainLoginModule required ${options};`

const settingsOf = (ports: Ports, directory: string): Readonly<Record<string, string>> => {
  const listeners = Object.entries(ports).map(([name, port]) => `${name}://127.0.0.1:${port}`)
  return {
    listeners: listeners.join(),
    "advertised.listeners": listeners.join(),
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": [...Object.entries(PROTOCOLS), ["CONTROLLER", "PLAINTEXT"]]
      .map((pair) => pair.join(":"))
      .join(),
    "sasl.enabled.mechanisms": "PLAIN",
    "ssl.keystore.type": "PEM",
    "ssl.truststore.type": "PEM",
    "ssl.keystore.location": join(directory, "a-broker.pem"),
    "ssl.truststore.location": join(directory, "a-ca.pem"),
    "ssl.client.auth": "required",
    "listener.name.inside.plain.sasl.jaas.config": plainUsers('user_ann=secret /* user_bob="secret" */'),
    "listener.name.login.plain.sasl.jaas.config": plainUsers('user_ann="secret"'),
    "listener.name.outside.plain.sasl.jaas.config": plainUsers('user_bob="secret"'),
    "listener.name.outside.scram-sha-512.sasl.jaas.config": `${MODULES}.scram.ScramLoginModule required;`,
    "listener.name.outside.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
    "listener.name.outside.ssl.client.auth": "required",
    "listener.name.outside.ssl.keystore.location": join(directory, "b-broker.pem"),
    "listener.name.outside.ssl.truststore.location": join(directory, "b-ca.pem")
  }
}

/** Sends a request. Resolves with undefined if the broker closes the connection. */
const ask = <Req, Res>(socket: Socket, api: Api<Req, Res>, version: number, value: Partially<Req>) =>
  new Promise<Res | undefined>((resolve) => {
    if (socket.destroyed) return resolve(undefined)
    let bytes = Buffer.alloc(0)
    const take = (more: Buffer) => {
      bytes = Buffer.concat([bytes, more])
      if (bytes.length < 4 || bytes.length < 4 + bytes.readInt32BE()) return
      socket.off("data", take)
      resolve(decodeResponse(api, version, bytes, 4, bytes.length).value)
    }
    socket.on("data", take).once("close", () => resolve(undefined))
    socket.write(Buffer.concat(encodeRequestFrame(api, version, 0, "oracle", value)))
  })

const visit = async (port: number, name: Name, certificate: string | undefined, user: string): Promise<string> => {
  const [host, protocol] = ["127.0.0.1", PROTOCOLS[name]]
  const own = certificate === undefined ? {} : { cert: certificate, key: certificate }
  const socket = protocol.endsWith("SSL")
    ? connectTls({ host, port, rejectUnauthorized: false, ...own })
    : connect(port, host)
  // A rejected handshake causes an error and then a close. The close is the outcome.
  socket.on("error", () => {})
  try {
    let offered = ""
    if (protocol.startsWith("SASL")) {
      const handshake = await ask(socket, SaslHandshakeApi, 1, { mechanism: "PLAIN" })
      if (handshake === undefined) return "closed"
      offered = ` of ${handshake.mechanisms.toSorted().join()}`
      const login = await ask(socket, SaslAuthenticateApi, 2, { authBytes: Buffer.from(`\0${user}\0secret`) })
      if (login?.errorCode !== 0) return `error ${login?.errorCode}${offered}`
    }
    if ((await ask(socket, MetadataApi, 12, { topics: [] })) === undefined) return "closed"
    const shown = protocol.endsWith("SSL")
      ? ` with ${(socket as TLSSocket).getPeerX509Certificate()?.serialNumber}`
      : ""
    return `served${shown}${offered}`
  } finally {
    socket.destroy()
  }
}

const alter = async (ports: Ports, name: string, value: string): Promise<string> => {
  const socket = connect(ports.PLAINTEXT, "127.0.0.1")
  const resource = { resourceType: 4, resourceName: "1", configs: [{ name, configOperation: 0, value }] }
  const response = await ask(socket, IncrementalAlterConfigsApi, 1, { resources: [resource] })
  socket.destroy()
  return `error ${response?.responses[0]?.errorCode}`
}

const RENEWAL_MS_MAX = 20_000

/** Returns the outcome of each check, by its description. */
const outcomesOf = async (ports: Ports, files: Files, directory: string): Promise<ReadonlyMap<string, string>> => {
  const outcomes = new Map<string, string>()
  for (const name of NAMES) {
    for (const certificate of PROTOCOLS[name].endsWith("SSL") ? ["none", "a-client.pem", "b-client.pem"] : ["none"]) {
      for (const user of PROTOCOLS[name].startsWith("SASL") ? ["ann", "bob"] : ["none"]) {
        outcomes.set(
          `${name}, certificate ${certificate}, user ${user}`,
          await visit(ports[name], name, files.get(certificate), user)
        )
      }
    }
  }
  const login = () => visit(ports.LOGIN, "LOGIN", undefined, "ann")
  const before = await login()
  for (const [name, file] of [
    ["ssl.keystore.location", "b-broker.pem"],
    ["listener.name.login.ssl.keystore.location", "missing.pem"],
    ["listener.name.login.ssl.keystore.location", "b-client.pem"],
    ["listener.name.login.ssl.keystore.location", "b-broker.pem"]
  ] as const) {
    outcomes.set(`set ${name}=${file}`, await alter(ports, name, join(directory, file)))
  }
  // A Kafka broker applies a change a moment after its controller has responded.
  let after = await login()
  for (const endMs = Date.now() + RENEWAL_MS_MAX; after === before && Date.now() < endMs;) after = await login()
  return outcomes.set("LOGIN after the renewal", after)
}

const freePorts = async (): Promise<Ports> => {
  const ports: Record<string, number> = {}
  for (const name of [...NAMES, "CONTROLLER"]) ports[name] = await freePort()
  return ports as Ports
}

/** Returns whether both brokers behave the same. */
export const runListenerScenario = async (say: (text: string) => void): Promise<boolean> => {
  const directory = mkdtempSync(join(tmpdir(), "oracle-listeners-"))
  const files = new Map<string, string>()
  for (const prefix of ["a", "b"]) {
    const wanted = [
      { file: "broker.pem", subject: "CN=localhost", names: ["localhost", "127.0.0.1"] },
      { file: "client.pem", subject: "CN=client", names: [] }
    ]
    for (const [file, text] of await signedCertificates(wanted, 1)) files.set(`${prefix}-${file}`, text)
  }
  for (const [file, text] of files) writeFileSync(join(directory, file), text)
  const [kafkaPorts, ourPorts] = [await freePorts(), await freePorts()]
  const config = join(directory, "server.properties")
  writeFileSync(
    config,
    Object.entries(settingsOf(ourPorts, directory))
      .map((pair) => pair.join("="))
      .join("\n")
  )
  const ours = new BrokerProcess({
    port: ourPorts.PLAINTEXT,
    dataDir: temporaryDirectory(),
    args: ["--node-id", "1", "--config", config],
    hasListeners: true
  })
  const node = { client: kafkaPorts.PLAINTEXT, controller: kafkaPorts.CONTROLLER }
  const kafka = await startKafka(1, settingsOf(kafkaPorts, directory), false, [node])
  try {
    await ours.start()
    const [expected, found] = await Promise.all([
      outcomesOf(kafkaPorts, files, directory),
      outcomesOf(ourPorts, files, directory)
    ])
    const different = [...expected].filter(([question, outcome]) => found.get(question) !== outcome)
    for (const [question, outcome] of expected) say(`${question}: ${outcome}`)
    for (const [question, outcome] of different)
      say(`DIFFERENT ${question}: Kafka ${outcome}, chronik-effect ${found.get(question)}`)
    say(`${expected.size} checks, ${different.length} differences`)
    return different.length === 0
  } finally {
    await Promise.all([kafka.end(), ours.dispose()])
    rmSync(directory, { recursive: true, force: true })
  }
}
