/**
 * The credentials and TLS settings of the command line's Kafka client. They come from flags or from a Kafka client
 * properties file (`--command-config`). A flag overrides the file.
 */

import type { ClientLogin } from "@chronik-effect/client/ClientLogin.ts"
import type { ClientTls } from "@chronik-effect/client/io/NetClient.ts"
import { tlsProblem } from "@chronik-effect/client/io/NetClient.ts"
import type { Parsed } from "../args/Command.ts"
import { promptPassword } from "../args/Prompt.ts"
import { usage } from "../CliFailure.ts"
import { warn } from "../render/Output.ts"
import { type ClientConfig, readCommandConfig } from "./CommandConfig.ts"
import { readPasswordFile, readText } from "./InputFiles.ts"

export interface ClientAccess {
  readonly login?: ClientLogin
  readonly tls?: ClientTls
}

export const given = (parsed: Parsed, flag: string, variable: string): string | undefined =>
  // An empty variable counts as unset.
  parsed.flags.get(flag)?.[0] ?? (process.env[variable] || undefined)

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
  const authorities = ca === undefined || ca === "system" ? undefined : readText(ca, "CA file")
  if (authorities === "") warn(`The CA file ${ca} is empty, so Node's default CAs are trusted.`)
  const tls = ca === undefined ? fromFile.tls : { ...fromFile.tls, ...(authorities !== undefined && { authorities }) }
  const problem = tls && tlsProblem(tls)
  if (problem !== undefined) throw usage(`${problem} Check ${[path, ca].filter(Boolean).join(" and ")}.`)
  if (fromFile.properties.has("bootstrap.servers") && !given(parsed, "bootstrap-server", "CHRONIK_BOOTSTRAP_SERVER")) {
    warn(`bootstrap.servers in ${path} has no effect. Pass the address with --bootstrap-server.`)
  }
  return { ...fromFile, ...(tls && { tls }) }
})

export const accessOf = once(async (parsed): Promise<ClientAccess> => {
  const { properties: _, ...access } = clientConfigOf(parsed)
  const user = given(parsed, "user", "CHRONIK_USER")
  if (user === undefined && parsed.flags.has("password-file")) warn("--password-file has no effect without --user.")
  const login = user === undefined ? access.login : await loginOf(user, parsed, access.login)
  if (login === undefined) return access
  let hasWarned = false
  const onNoSasl = (address: string) => {
    if (!hasWarned)
      warn(`The listener at ${address} does not use SASL, so the command does not authenticate as ${login.user}.`)
    hasWarned = true
  }
  return { ...access, login: { ...login, onNoSasl } }
})

async function loginOf(user: string, parsed: Parsed, inFile: ClientLogin | undefined): Promise<ClientLogin> {
  const file = given(parsed, "password-file", "CHRONIK_PASSWORD_FILE")
  const password =
    file === undefined ? await promptPassword(`Password for ${user}`, "Use --password-file.") : readPasswordFile(file)
  return { user, password, ...(inFile?.mechanism === undefined ? {} : { mechanism: inFile.mechanism }) }
}
