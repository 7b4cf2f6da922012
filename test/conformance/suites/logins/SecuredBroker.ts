/** Starts a chronik-effect node or cluster with TLS, a user, a client certificate and the keys of a token issuer. */
import { randomUUID } from "node:crypto"
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { signedCertificates } from "../../../../packages/cli/src/commands/cert/Cert.ts"
import { freeNodePorts } from "../../../kafka/Launcher.ts"
import { untilReady } from "../../../kafka/Ready.ts"
import { BrokerProcess, freePort, temporaryDirectory } from "../../../support/BrokerProcess.ts"

export const USER = "alice"
export const PASSWORD = "a secret"

export type SecuredProtocol = "SSL" | "SASL_SSL"

export interface SecuredBroker {
  readonly address: string
  /** A directory for client files, which is deleted with the node. */
  readonly directory: string
  /** The paths of the CA file and of a client certificate with its key. */
  readonly ca: string
  readonly certificate: string
  readonly token: string
  /** A token with the same claims, signed by a key that the node does not trust. */
  readonly foreignToken: string
}

const tokenBy = (key: Parameters<SignJWT["sign"]>[0]): Promise<string> =>
  new SignJWT({ scope: "kafka" })
    .setProtectedHeader({ alg: "RS256", kid: "a" })
    .setSubject(USER)
    .setIssuedAt()
    .setExpirationTime("1h")
    .sign(key)

export const withSecuredBroker = async <A>(
  protocol: SecuredProtocol,
  config: Readonly<Record<string, string>>,
  use: (door: SecuredBroker) => Promise<A>,
  nodes = 1
): Promise<A> => {
  const directory = temporaryDirectory()
  const at = (name: string) => join(directory, name)
  const wanted = [
    { file: "broker.pem", subject: "CN=localhost", names: ["localhost", "127.0.0.1"] },
    { file: "client.pem", subject: `CN=${USER}`, names: [] }
  ]
  for (const [file, text] of await signedCertificates(wanted, 1)) writeFileSync(at(file), text)
  const [known, foreign] = await Promise.all([generateKeyPair("RS256"), generateKeyPair("RS256")])
  const key = { ...(await exportJWK(known.publicKey)), kid: "a", alg: "RS256" }
  writeFileSync(at("keys.json"), JSON.stringify({ keys: [key] }))
  writeFileSync(
    at("server.properties"),
    [
      `ssl.keystore.location=${at("broker.pem")}`,
      `ssl.truststore.location=${at("ca.pem")}`,
      `sasl.jaas.config=required user_${USER}="${PASSWORD}";`,
      `sasl.oauthbearer.jwks.endpoint.url=file:${at("keys.json")}`,
      "sasl.oauthbearer.allow.unverified.audience=true",
      "sasl.oauthbearer.allow.unverified.issuer=true",
      ...Object.entries(config).map(([name, value]) => `${name}=${value}`)
    ].join("\n")
  )
  writeFileSync(at("cluster.secret"), randomUUID(), { mode: 0o600 })
  const ports = await freeNodePorts(nodes)
  const peers = ports.flatMap(({ controller }, i) => ["--peer", `${i + 1}@127.0.0.1:${controller}`])
  const brokers: Array<BrokerProcess> = []
  for (const [i, { client }] of ports.entries()) {
    // The second listener is for the readiness check.
    const plain = await freePort()
    const listeners = `listeners=${protocol}://127.0.0.1:${client},PLAINTEXT://127.0.0.1:${plain}`
    const args = ["--config", at("server.properties"), "--set", listeners, "--admin-port", "0"]
    if (nodes > 1) args.push("--node-id", String(i + 1), "--cluster-secret-file", at("cluster.secret"), ...peers)
    brokers.push(new BrokerProcess({ port: plain, dataDir: at(`data-${i + 1}`), args, hasListeners: true }))
  }
  const end = (): Promise<unknown> => Promise.all(brokers.map((broker) => broker.end()))
  process.once("exit", end)
  try {
    await Promise.all(brokers.map((broker) => broker.start()))
    await untilReady(
      brokers.map(({ port }) => port),
      []
    )
    return await use({
      address: `127.0.0.1:${ports[0]!.client}`,
      directory,
      ca: at("ca.pem"),
      certificate: at("client.pem"),
      token: await tokenBy(known.privateKey),
      foreignToken: await tokenBy(foreign.privateKey)
    })
  } finally {
    process.off("exit", end)
    await end()
    rmSync(directory, { recursive: true, force: true })
  }
}
