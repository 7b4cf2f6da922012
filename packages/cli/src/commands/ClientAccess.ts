/**
 * The credentials and TLS settings of the command line's Kafka client. They come from flags or from a Kafka client
 * properties file (`--command-config`). A flag overrides the file.
 */
import { readFileSync } from "node:fs"
import type { ClientLogin } from "@chronik-effect/client/ClientLogin.ts"
import type { ClientTls } from "@chronik-effect/client/io/NetClient.ts"
import { jksConversionHint, storeFormat, trustStoreConversionHint } from "@chronik-effect/core/config/KeyStores.ts"
import type { Parsed } from "../args/Command.ts"
import { promptPassword } from "../args/Prompt.ts"
import { usage } from "../CliFailure.ts"
import { fileText } from "../settings/FileText.ts"
import { parseProperties } from "../settings/Properties.ts"

export interface ClientAccess {
  readonly login?: ClientLogin
  readonly tls?: ClientTls
}

interface ClientConfig extends ClientAccess {
  /** The content of the `--command-config` file. */
  readonly properties: ReadonlyMap<string, string>
}

export const given = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable counts as unset.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

export const readText = (path: string, what: string): string => fileText(readBytes(path, what), path)

function readBytes(path: string, what: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if (!(error instanceof Error && "code" in error)) throw error
    throw usage(`Cannot read the ${what}: ${error.message}.`)
  }
}

/** Reads a password file, ignoring the trailing newline that editors add. */
export const readPasswordFile = (path: string): string => {
  const password = readText(path, "password file").replace(/\r?\n$/, "")
  if (password === "") throw usage(`The password file ${path} is empty.`)
  return password
}

/** A command may connect several times, but must prompt only once, and its files may be pipes. */
function once<A extends object>(read: (parsed: Parsed) => A): (parsed: Parsed) => A {
  const results = new WeakMap<Parsed, A>()
  return (parsed) => results.get(parsed) ?? results.set(parsed, read(parsed)).get(parsed)!
}

/** Returns everything but the login of `--user`, which may need a prompt. */
export const clientConfigOf = once((parsed): ClientConfig => {
  const path = given(parsed, "command-config", "CHRONIK_COMMAND_CONFIG")
  const fromFile: ClientConfig = path === undefined ? { properties: new Map() } : readCommandConfig(path)
  const ca = given(parsed, "tls-ca", "CHRONIK_TLS_CA")
  if (ca === undefined) return fromFile
  return { ...fromFile, tls: { ...fromFile.tls, ...(ca === "system" ? {} : { authorities: readText(ca, "CA file") }) } }
})

export const accessOf = once(async (parsed): Promise<ClientAccess> => {
  const { properties: _, ...access } = clientConfigOf(parsed)
  const user = given(parsed, "user", "CHRONIK_USER")
  return user === undefined ? access : { ...access, login: await loginOf(user, parsed, access.login) }
})

async function loginOf(user: string, parsed: Parsed, inFile: ClientLogin | undefined): Promise<ClientLogin> {
  const file = given(parsed, "password-file", "CHRONIK_PASSWORD_FILE")
  const password =
    file === undefined ? await promptPassword(`Password for ${user}`, "Use --password-file.") : readPasswordFile(file)
  return { user, password, ...(inFile?.mechanism === undefined ? {} : { mechanism: inFile.mechanism }) }
}

/** Reads a field of `username="alice" password="secret"`. A backslash escapes the next character. */
const jaasField = (text: string, name: string): string | undefined => {
  const match = new RegExp(
    `(?:^|\\s)${name}\\s*=\\s*(?:"((?:[^"\\\\]|\\\\.)*)"|'((?:[^'\\\\]|\\\\.)*)'|([^\\s;]+))`,
    "s"
  ).exec(text)
  return match === null ? undefined : (match[1] ?? match[2] ?? match[3] ?? "").replace(/\\(.)/gs, "$1")
}

function readCommandConfig(path: string): ClientConfig {
  const all = new Map(parseProperties(readText(path, "--command-config file")).map(({ name, value }) => [name, value]))
  const protocol = all.get("security.protocol") ?? "PLAINTEXT"
  const jaas = all.get("sasl.jaas.config") ?? ""
  const [user, password] = [jaasField(jaas, "username"), jaasField(jaas, "password")]
  if (protocol.startsWith("SASL") && (user === undefined || password === undefined)) {
    throw usage(`${path} sets security.protocol=${protocol}, but its sasl.jaas.config lacks a username or password.`)
  }
  const mechanism = all.get("sasl.mechanism")
  const token = jaasField(jaas, "tokenauth") === "true"
  const login = protocol.startsWith("SASL")
    ? { user: user!, password: password!, token, ...(mechanism && { mechanism }) }
    : undefined
  const tls = protocol.endsWith("SSL") ? tlsIn(path, all) : undefined
  return { properties: all, ...(login && { login }), ...(tls && { tls }) }
}

function tlsIn(path: string, all: ReadonlyMap<string, string>): ClientTls {
  const text = (key: string, store: string): string | undefined => {
    const file = all.get(`${store}.location`)
    return all.get(key) ?? (file === undefined ? undefined : readPemStore(path, store, file))
  }
  const authorities = text("ssl.truststore.certificates", "ssl.truststore")
  const anyName = all.get("ssl.endpoint.identification.algorithm") === ""
  const archive = all.get("ssl.keystore.type") === "PKCS12" ? all.get("ssl.keystore.location") : undefined
  if (archive !== undefined) {
    const passphrase = all.get("ssl.keystore.password")
    return { ...(authorities && { authorities }), pfx: readBytes(archive, "ssl.keystore"), passphrase, anyName }
  }
  const cert = text("ssl.keystore.certificate.chain", "ssl.keystore")
  const key = text("ssl.keystore.key", "ssl.keystore")
  const passphrase = all.get("ssl.key.password")
  return {
    ...(authorities && { authorities }),
    ...(cert && key && { cert, key }),
    ...(passphrase && { passphrase }),
    anyName
  }
}

/** Detects a store's format from its content and ignores the declared type, as Java does. */
const readPemStore = (path: string, store: string, file: string): string => {
  const bytes = readBytes(file, store)
  const format = storeFormat(bytes)
  if (format === "PEM") return new TextDecoder().decode(bytes)
  if (format === undefined) throw usage(`${file} (the ${store} in ${path}) is not a PEM file.`)
  if (store === "ssl.truststore")
    throw usage(`${file} (the ${store} in ${path}) is not a PEM file. ${trustStoreConversionHint(format, file)}.`)
  const hint = format === "JKS" ? jksConversionHint(file) : "Set ssl.keystore.type=PKCS12"
  throw usage(`${file} (the ${store} in ${path}) is not a PEM file. ${hint}.`)
}
