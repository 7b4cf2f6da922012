/**
 * The credentials and TLS settings of the command line's Kafka client. They come from flags or from a Kafka client
 * properties file (`--command-config`). A flag overrides the file.
 */

import type { BearerLogin } from "@chronik-effect/client/connection/BearerToken.ts"
import type { ClientLogin } from "@chronik-effect/client/connection/ClientLogin.ts"
import { readPasswordFile, readText } from "@chronik-effect/platform/input/InputFiles.ts"
import { readChoice } from "@chronik-effect/platform/input/Values.ts"
import type { ClientTls } from "@chronik-effect/platform/net/NetClient.ts"
import { tlsProblem } from "@chronik-effect/platform/net/NetClient.ts"
import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../args/Command.ts"
import { promptPassword } from "../args/Prompt.ts"
import { type ClientConfig, readCommandConfig } from "./CommandConfig.ts"
import { type FlagPrefix, loginFlagOf } from "./LoginFlags.ts"
import { sourceOf, tokenLogin } from "./TokenSources.ts"

export interface ClientAccess {
  readonly login?: ClientLogin | BearerLogin
  readonly tls?: ClientTls
}

export const given = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable counts as unset.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

const setting = (parsed: Parsed, prefix: FlagPrefix, flag: string, variable: string): string | undefined =>
  prefix === "" ? given(parsed, flag, variable) : parsed.flags.get(prefix + flag)?.[0]

/** A command may connect several times, but must prompt only once, and its files may be pipes. */
function once<A extends object>(
  read: (parsed: Parsed, prefix: FlagPrefix) => A
): (parsed: Parsed, prefix?: FlagPrefix) => A {
  const results = { "": new WeakMap<Parsed, A>(), "from-": new WeakMap<Parsed, A>() }
  return (parsed, prefix = "") =>
    results[prefix].get(parsed) ?? results[prefix].set(parsed, read(parsed, prefix)).get(parsed)!
}

const PASSWORD_MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN"]

function withCertificate(
  tls: ClientTls | undefined,
  file: string | undefined,
  prefix: FlagPrefix
): ClientTls | undefined {
  if (file === undefined || tls?.cert || tls?.pfx) return tls
  if (tls === undefined) throw usage(`A client certificate needs TLS. Pass --${prefix}tls-ca too.`)
  const cert = readText(file, "client certificate")
  const key = cert.includes("PRIVATE KEY") ? cert : readText(file.replace(/\.crt$/, ".key"), "client key")
  return { ...tls, cert, key }
}

/** Returns everything but the login of `--user`, which may need a prompt. */
export const clientConfigOf = once((parsed, prefix): ClientConfig => {
  const path = setting(parsed, prefix, "command-config", "CHRONIK_COMMAND_CONFIG")
  const fromFile: ClientConfig = path === undefined ? { properties: new Map() } : readCommandConfig(path, `--${prefix}`)
  const ca = setting(parsed, prefix, "tls-ca", "CHRONIK_TLS_CA")
  const authorities = ca === undefined || ca === "system" ? undefined : readText(ca, "CA file")
  const trusting =
    ca === undefined ? fromFile.tls : { ...fromFile.tls, ...(authorities !== undefined && { authorities }) }
  const certificate = setting(parsed, prefix, "client-cert", "CHRONIK_CLIENT_CERT")
  const tls = withCertificate(trusting, certificate, prefix)
  const problem = tls && tlsProblem(tls)
  if (problem !== undefined) throw usage(`${problem} Check ${[path, ca, certificate].filter(Boolean).join(" and ")}.`)
  return { ...fromFile, ...(tls && { tls }) }
})

export const accessOf = once(async (parsed, prefix): Promise<ClientAccess> => {
  const { sasl, tls } = clientConfigOf(parsed, prefix)
  const access: ClientAccess = tls ? { tls } : {}
  const flag = loginFlagOf(parsed, prefix)
  if (flag?.kind !== "user" && parsed.flags.has(`${prefix}password-file`))
    warn(`--${prefix}password-file has no effect without --${prefix}user.`)
  const ofFlag =
    flag?.kind === "user" ? await loginOf(flag.value, parsed, prefix, sasl?.mechanism) : flag && sourceOf(flag)
  const credentials = ofFlag ?? sasl?.credentials()
  if (credentials === undefined) return access
  const login = "user" in credentials ? credentials : tokenLogin(credentials, sasl?.extensions, tls?.authorities)
  const how = "user" in login ? `as ${login.user}` : "with its token"
  let hasWarned = false
  const onNoSasl = (address: string) => {
    if (!hasWarned) warn(`The listener at ${address} does not use SASL, so the command does not authenticate ${how}.`)
    hasWarned = true
  }
  const mechanisms = setting(parsed, prefix, "sasl-mechanisms", "CHRONIK_SASL_MECHANISMS")
    ?.split(",")
    .map((name) => readChoice(name.trim(), `--${prefix}sasl-mechanisms`, PASSWORD_MECHANISMS))
  return { ...access, login: { ...login, onNoSasl, ...(mechanisms && { mechanisms }) } }
})

/** Returns the login if it is a user's own password. Only the broker knows the user of a token. */
export const passwordLogin = ({ login }: ClientAccess): ClientLogin | undefined =>
  login !== undefined && "user" in login && login.token !== true ? login : undefined

async function loginOf(
  user: string,
  parsed: Parsed,
  prefix: FlagPrefix,
  mechanism: string | undefined
): Promise<ClientLogin> {
  const file = setting(parsed, prefix, "password-file", "CHRONIK_PASSWORD_FILE")
  const prompt = `Password for ${user}${prefix === "" ? "" : " on the source"}`
  const password =
    file === undefined ? await promptPassword(prompt, `Use --${prefix}password-file.`) : readPasswordFile(file)
  return { user, password, ...(mechanism && { mechanism }) }
}
