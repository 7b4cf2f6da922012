/** Certificates as operators make them with `openssl x509 -req` and `keytool`: without an authority key identifier. */
import { execFileSync } from "node:child_process"
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"

export interface Issued {
  readonly cert: string
  readonly key: string
}

export interface Wanted {
  /** Default: the certificate is self-signed. */
  readonly by?: Issued
  readonly algorithm?: keyof typeof NEW_KEY
  /** Reuses the key of another certificate. */
  readonly keyOf?: Issued
  readonly isExpired?: boolean
  /** Lines of an OpenSSL extension file. */
  readonly extensions?: ReadonlyArray<string>
}

const NEW_KEY = {
  ec: "-newkey ec -pkeyopt ec_paramgen_curve:P-256",
  p384: "-newkey ec -pkeyopt ec_paramgen_curve:P-384",
  rsa: "-newkey rsa:2048",
  pss: "-newkey rsa-pss -pkeyopt rsa_keygen_bits:2048",
  ed25519: "-newkey ed25519"
}

/** Runs commands in a new directory with the given files, and returns its files `cert` and `key`. */
const made = (files: Record<string, string>, ...commands: ReadonlyArray<string>): Issued => {
  const cwd = mkdtempSync(join(tmpdir(), "issuer-"))
  try {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
    execFileSync("sh", ["-c", commands.join(" && ")], { cwd, stdio: "pipe" })
    return { cert: readFileSync(join(cwd, "cert"), "utf8"), key: readFileSync(join(cwd, "key"), "utf8") }
  } finally {
    rmSync(cwd, { recursive: true })
  }
}

const issue = (name: string, { by, algorithm = "ec", keyOf, isExpired, extensions = [] }: Wanted): Issued =>
  made(
    {
      extensions: ["authorityKeyIdentifier=none", ...extensions].join("\n"),
      ...(by && { issuer: by.cert + by.key }),
      ...(keyOf && { key: keyOf.key })
    },
    `openssl req -new ${keyOf ? "-key key" : `${NEW_KEY[algorithm]} -nodes -keyout key`} -subj /CN=${name} -out request`,
    `openssl x509 -req -in request ${by ? "-CA issuer" : "-key key"} -days ${isExpired ? -1 : 30} -extfile extensions -out cert`
  )

export const authority = (name: string, wanted: Wanted = {}): Issued =>
  issue(name, { ...wanted, extensions: ["basicConstraints=critical,CA:true", ...(wanted.extensions ?? [])] })

/** A certificate for a client, or for a server at 127.0.0.1. */
export const leaf = (name: string, wanted: Wanted = {}): Issued =>
  issue(name, { ...wanted, extensions: ["subjectAltName=IP:127.0.0.1", ...(wanted.extensions ?? [])] })

/** For so short a run, the JVM's optimizing compiler costs more than it saves. */
const KEYTOOL = "keytool -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC"

export const fromKeytool = (name: string, algorithm: "EC" | "RSA"): Issued =>
  made(
    {},
    `${KEYTOOL} -genkeypair -keyalg ${algorithm} -dname CN=${name} -ext san=ip:127.0.0.1 -keystore store -storepass secret`,
    "openssl pkcs12 -in store -passin pass:secret -nodes -out both",
    "openssl x509 -in both -out cert",
    "openssl pkey -in both -out key"
  )

/** Marks a certificate as distrusted for TLS. */
export const distrusted = ({ cert, key }: Issued): Issued =>
  made({ plain: cert, key }, "openssl x509 -in plain -addreject serverAuth -addreject clientAuth -out cert")

export const pemOf = (...all: ReadonlyArray<Issued>): string => all.map(({ cert }) => cert).join("")

/** A certificate that is presented together with its issuers. */
export const chained = (own: Issued, ...issuers: ReadonlyArray<Issued>): Issued => ({
  cert: pemOf(own, ...issuers),
  key: own.key
})
