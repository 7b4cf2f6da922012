/** Starts a chronik-effect node with TLS, a user, a client certificate and the keys of a token issuer. */
import { rmSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { signedCertificates } from "../../../../packages/cli/src/commands/Cert.ts"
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
  use: (door: SecuredBroker) => Promise<A>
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
  const [port, asked] = [await freePort(), await freePort()]
  writeFileSync(
    at("server.properties"),
    [
      // The second listener is for the readiness check.
      `listeners=${protocol}://127.0.0.1:${port},PLAINTEXT://127.0.0.1:${asked}`,
      `ssl.keystore.location=${at("broker.pem")}`,
      `ssl.truststore.location=${at("ca.pem")}`,
      `sasl.jaas.config=required user_${USER}="${PASSWORD}";`,
      `sasl.oauthbearer.jwks.endpoint.url=file:${at("keys.json")}`,
      ...Object.entries(config).map(([name, value]) => `${name}=${value}`)
    ].join("\n")
  )
  // The listeners are set in the config file.
  const broker = new BrokerProcess(asked, at("data"), ["--config", at("server.properties")], undefined, false)
  const end = () => void broker.end()
  process.once("exit", end)
  try {
    await broker.start()
    return await use({
      address: `127.0.0.1:${port}`,
      directory,
      ca: at("ca.pem"),
      certificate: at("client.pem"),
      token: await tokenBy(known.privateKey),
      foreignToken: await tokenBy(foreign.privateKey)
    })
  } finally {
    process.off("exit", end)
    await broker.end()
    rmSync(directory, { recursive: true, force: true })
  }
}
