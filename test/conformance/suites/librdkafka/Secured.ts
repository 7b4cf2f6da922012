/** The `test.conf` lines and environment variables that librdkafka's runner needs to reach a TLS listener. */
import { createPrivateKey, X509Certificate } from "node:crypto"
import { once } from "node:events"
import { readFileSync, writeFileSync } from "node:fs"
import { type AddressInfo, connect, createServer } from "node:net"
import { join } from "node:path"
import { pipeline } from "node:stream"
import { PASSWORD, type SecuredBroker, type SecuredProtocol, USER } from "../logins/SecuredBroker.ts"
import { installed, must } from "../Programs.ts"

export interface Target {
  readonly bootstrap: string
  readonly settings?: ReadonlyArray<string>
  readonly env?: Readonly<Record<string, string>>
}

const KEY_PASSWORD = "of-the-key"
const DISTANCE_MS = 50

export const withSecured = async <A>(
  protocol: SecuredProtocol,
  door: SecuredBroker,
  use: (target: Target) => Promise<A>
): Promise<A> => {
  const common = [`security.protocol=${protocol}`, `ssl.ca.location=${door.ca}`]
  if (protocol === "SASL_SSL") {
    const login = ["sasl.mechanism=SCRAM-SHA-256", `sasl.username=${USER}`, `sasl.password=${PASSWORD}`]
    return use({ bootstrap: door.address, settings: [...common, ...login] })
  }
  const env = await encodings(door)
  const shown = [
    `ssl.certificate.location=${env.SSL_pub_pem}`,
    `ssl.key.location=${env.SSL_priv_pem}`,
    `ssl.key.password=${KEY_PASSWORD}`
  ]
  return withDelayProxy(door, (bootstrap) => use({ bootstrap, settings: [...common, ...shown], env }))
}

/**
 * Runs `use` through a proxy that delays the first response. If a handshake fails within librdkafka's first call,
 * librdkafka reports a transport error instead of a TLS error, and over loopback the node can be that fast.
 */
const withDelayProxy = async <A>({ address }: SecuredBroker, use: (bootstrap: string) => Promise<A>): Promise<A> => {
  const [host, port] = address.split(":")
  const way = createServer((client) => {
    const forward = () => pipeline(client, connect(Number(port), host), client, () => {})
    client.on("error", () => {}).once("readable", () => setTimeout(forward, DISTANCE_MS))
  })
  await once(way.listen(0, host), "listening")
  return use(`${host}:${(way.address() as AddressInfo).port}`).finally(() => way.close())
}

/** Writes the client's certificate, its key and the CA in each format that librdkafka reads. */
const encodings = async ({ ca, certificate, directory }: SecuredBroker): Promise<Record<string, string>> => {
  const text = readFileSync(certificate)
  const [shown, key] = [new X509Certificate(text), createPrivateKey(text)]
  const contents = {
    SSL_pub_pem: shown.toString(),
    SSL_pub_der: shown.raw,
    SSL_priv_pem: key.export({ type: "pkcs8", format: "pem" }),
    SSL_priv_der: key.export({ type: "pkcs8", format: "der" }),
    SSL_ca_der: new X509Certificate(readFileSync(ca)).raw
  }
  const env: Record<string, string> = { SSL_all_cas_pem: ca, SSL_password: KEY_PASSWORD }
  for (const [name, content] of Object.entries(contents)) {
    env[name] = join(directory, name)
    writeFileSync(env[name], content)
  }
  // Without the PKCS #12 archive, the test skips itself.
  if (!installed("openssl", "version")) return env
  const archive = join(directory, "client.p12")
  const files = ["-in", certificate, "-certfile", ca, "-out", archive]
  await must("openssl", ["pkcs12", "-export", ...files, "-passout", `pass:${KEY_PASSWORD}`])
  return { ...env, SSL_pkcs: archive }
}
