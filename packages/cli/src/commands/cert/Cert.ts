/**
 * `cert dev`: creates a throwaway CA and certificates signed by it, for trying out TLS in development. The CA's private
 * key is discarded immediately, so no further certificates can be signed.
 */

import { isIP } from "node:net"
import { join } from "node:path"
import { flagText } from "@chronik-effect/core/text/Command.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import { orFileFailure, runWithFiles } from "@chronik-effect/platform/input/FileAccess.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { localCommand } from "@chronik-effect/platform/terminal/LocalCommand.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import { FileSystem } from "effect/FileSystem"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { readDuration } from "../../args/Time.ts"
import { printDryRun } from "../../render/dryRun.ts"

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" } as const
const DAY_MS = 86_400_000
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1"
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2"

interface CertificateRequest {
  readonly file: string
  readonly subject: string
  readonly names: ReadonlyArray<string>
}

export async function dev(parsed: Parsed): Promise<number> {
  const directory = parsed.flags.get("dir")?.[0] ?? "certificates"
  const names = [...new Set(["localhost", "127.0.0.1", "::1", ...(parsed.flags.get("name") ?? [])])]
  const validity = { unit: "days", minMs: DAY_MS, maxMs: 825 * DAY_MS } as const
  const days = readDuration(parsed.flags.get("days")?.[0] ?? "30", "--days", validity) / DAY_MS
  const clients = parsed.flags.get("client") ?? []
  const invalidName = clients.find((client) => !/^[\w.@-]+$/.test(client))
  if (invalidName !== undefined)
    throw usage(`--client may contain only letters, digits and ._@-, but is "${invalidName}".`)
  const reserved = clients.find((client) => client === "ca" || client === "broker")
  if (reserved !== undefined)
    throw usage(`${flagText({ "--client": reserved })} would overwrite ${reserved}.pem. Choose another name.`)
  const invalidHost = names.find((name) => isIP(name) === 0 && !/^[\w*.-]{0,253}$/.test(name))
  if (invalidHost !== undefined)
    throw usage(`--name must be one ASCII host name or IP address, but is "${invalidHost}".`)
  const wanted: ReadonlyArray<CertificateRequest> = [
    { file: "broker.pem", subject: `CN=${names.at(-1)}`, names },
    ...clients.map((client) => ({ file: `${client}.pem`, subject: `CN=${client}`, names: [] }))
  ]
  await runWithFiles(requireUnused(directory).pipe(orFileFailure("write", directory)))
  if (isSet(parsed, "dry-run")) {
    printDryRun(parsed, [
      `These files will be created in ${directory}: ca.pem, ${wanted.map(({ file }) => file).join(", ")}.`
    ])
    return 0
  }
  await runWithFiles(writeCertificates(directory, wanted, days).pipe(orFileFailure("write", directory)))
  print([
    `Created a CA certificate (ca.pem) and these certificates with private keys in ${directory}: ` +
      `${wanted.map(({ file }) => file).join(", ")}.`,
    `They are valid for ${plural(days, "day")}. The broker certificate covers ${names.join(", ")}.`,
    "",
    localCommand("chronik-effect serve", {
      "--listener": "clients=127.0.0.1:9092,protocol=SSL",
      "--tls-cert": join(directory, "broker.pem")
    }),
    localCommand("chronik-effect topic list", { "--tls-ca": join(directory, "ca.pem") })
  ])
  return 0
}

const requireUnused = Effect.fnUntraced(function* (directory: string) {
  const fs = yield* FileSystem
  if (yield* fs.exists(join(directory, "ca.pem"))) {
    return yield* Effect.fail(
      new CliFailure(`${directory} already contains certificates. Remove it, or choose another directory with --dir.`)
    )
  }
})

const writeCertificates = Effect.fnUntraced(function* (
  directory: string,
  wanted: ReadonlyArray<CertificateRequest>,
  days: number
) {
  const fs = yield* FileSystem
  const certificates = yield* Effect.promise(() => signedCertificates(wanted, days))
  yield* fs.makeDirectory(directory, { recursive: true })
  for (const [file, text] of certificates) {
    yield* fs.writeFileString(join(directory, file), text, { mode: file === "ca.pem" ? 0o644 : 0o600 })
  }
})

/** Returns the PEM text by file name: `ca.pem`, and each requested certificate with its key. */
export async function signedCertificates(
  wanted: ReadonlyArray<CertificateRequest>,
  days: number
): Promise<ReadonlyMap<string, string>> {
  // Stub the Reflect metadata API. The dependency injection container of @peculiar/x509 does not load without that API,
  // although this code does not use the container.
  const none = () => undefined
  Object.assign(Reflect, { getMetadata: none, getOwnMetadata: none, defineMetadata: none })
  const x509 = await import("@peculiar/x509")
  const { subtle } = globalThis.crypto
  const keyPair = () => subtle.generateKey(ALGORITHM, true, ["sign", "verify"])
  // Backdated by an hour to allow for clock skew.
  const dates = { notBefore: new Date(Date.now() - 3_600_000), notAfter: new Date(Date.now() + days * DAY_MS) }
  const caKeys = await keyPair()
  const authority = await x509.X509CertificateGenerator.createSelfSigned({
    name: "CN=chronik-effect development authority",
    keys: caKeys,
    signingAlgorithm: ALGORITHM,
    ...dates,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true)
    ]
  })
  const files = new Map([["ca.pem", `${authority.toString("pem")}\n`]])
  for (const { file, subject, names } of wanted) {
    const keys = await keyPair()
    const certificate = await x509.X509CertificateGenerator.create({
      subject,
      issuer: authority.subject,
      publicKey: keys.publicKey,
      signingKey: caKeys.privateKey,
      signingAlgorithm: ALGORITHM,
      ...dates,
      extensions: [
        new x509.BasicConstraintsExtension(false),
        new x509.ExtendedKeyUsageExtension([SERVER_AUTH, CLIENT_AUTH]),
        ...(names.length === 0
          ? []
          : [
              new x509.SubjectAlternativeNameExtension(
                names.map((name) => ({ type: isIP(name) === 0 ? ("dns" as const) : ("ip" as const), value: name }))
              )
            ])
      ]
    })
    const key = Buffer.from(await subtle.exportKey("pkcs8", keys.privateKey)).toString("base64")
    const lines = key.match(/.{1,64}/g)!.join("\n")
    files.set(
      file,
      `${certificate.toString("pem")}\n-----BEGIN PRIVATE KEY-----\n${lines}\n-----END PRIVATE KEY-----\n`
    )
  }
  return files
}
