/**
 * `user add | passwd | list | remove`, for any Kafka-compatible cluster, or through the data directory of a
 * chronik-effect broker.
 */

import * as UserAdmin from "@chronik-effect/client/admin/UserAdmin.ts"
import {
  SCRAM_ITERATIONS_MAX,
  SCRAM_ITERATIONS_MIN,
  staticPasswordIn
} from "@chronik-effect/core/security/Credentials.ts"
import { command } from "@chronik-effect/core/text/Command.ts"
import { deleteUser, remainingLogins, setPassword } from "@chronik-effect/plans/kinds/Logins.ts"
import { readPasswordFile } from "@chronik-effect/platform/input/InputFiles.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print, warn } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { promptPassword } from "../../args/Prompt.ts"
import { runChange, warnAboutFindings } from "../../connect/Confirm.ts"
import { withClient } from "../../connect/WithClient.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { renderTable } from "../../render/table.ts"
import { writePendingUser } from "./PendingUser.ts"

const nameOf = (parsed: Parsed): string => {
  const name = parsed.arguments[0]!
  const problem = UserAdmin.nameProblem(name)
  if (problem !== undefined) throw usage(problem)
  return name
}

async function newPassword(parsed: Parsed, name: string): Promise<string> {
  const file = parsed.flags.get("new-password-file")?.[0]
  if (file !== undefined) return readPasswordFile(file)
  const instead = "Use --new-password-file."
  const password = await promptPassword(`New password for ${name}`, instead)
  if ((await promptPassword("Repeat the password", instead)) !== password) throw usage("The passwords do not match.")
  return password
}

const iterationsOf = (parsed: Parsed): number =>
  readInt(
    parsed.flags.get("iterations")?.[0] ?? String(UserAdmin.DEFAULT_ITERATIONS),
    "--iterations",
    SCRAM_ITERATIONS_MIN,
    SCRAM_ITERATIONS_MAX,
    "a number of iterations"
  )

export const add = (parsed: Parsed): Promise<number> => set(parsed, false)
export const changePassword = (parsed: Parsed): Promise<number> => set(parsed, true)

async function set(parsed: Parsed, exists: boolean): Promise<number> {
  const name = nameOf(parsed)
  const iterations = iterationsOf(parsed)
  const directory = parsed.flags.get("data-dir")?.[0]
  if (directory === "") throw usage("--data-dir is empty. Set it to the broker's data directory, or omit it.")
  const isDryRun = isSet(parsed, "dry-run")
  // A dry run reads a password file as the real run does, but asks for nothing.
  const passwordOf = async (): Promise<string> =>
    isDryRun && !parsed.flags.has("new-password-file") ? "" : newPassword(parsed, name)
  if (directory !== undefined) {
    const password = await passwordOf()
    const effect = `A password for user ${name} will be written to ${directory}. It replaces any earlier one as soon as that directory's broker runs.`
    if (isDryRun) printDryRun(parsed, [effect])
    else print(await writePendingUser(directory, name, password, iterations))
    return 0
  }
  // Without this check, `add` would overwrite an existing user's password, and `passwd` would create a user.
  const [known, others] = await withClient(parsed, (client) =>
    Effect.all([UserAdmin.listUsers(client), UserAdmin.otherLogins(client, [name])])
  )
  if (known.some((user) => user.name === name) !== exists) {
    throw new CliFailure(
      exists
        ? (staticPasswordIn(others.logins) ??
            `User ${name} does not exist. Add the user with "${command("chronik-effect user add", name)}".`)
        : `User ${name} already exists. Change the password with "${command("chronik-effect user passwd", name)}".`
    )
  }
  const password = await passwordOf()
  const change = { call: "setPassword", user: name, password, iterations } as const
  if (!exists && !isDryRun) {
    await withClient(parsed, (client) => setPassword.perform(client, change))
    warnAboutFindings(remainingLogins(others, "create"))
    print(`User ${name} can now authenticate.`)
    return 0
  }
  const done = await withClient(parsed, (client) => runChange(parsed, setPassword, client, change))
  if (done) print(`Changed the password of user ${name}.`)
  return 0
}

export async function list(parsed: Parsed): Promise<number> {
  const [users, { logins }] = await withClient(parsed, (client) =>
    Effect.all([UserAdmin.listUsers(client), UserAdmin.otherLogins(client, [])])
  )
  const fixed = [...new Set(logins.map(({ user }) => user))]
  if (fixed.length > 0) warn(`These users have static passwords in the nodes' settings: ${fixed.sort().join(", ")}.`)
  if (isSet(parsed, "json")) print(JSON.stringify(users))
  else if (users.length === 0) print(fixed.length > 0 ? "There are no stored users." : "There are no users.")
  else {
    const rows = users.map(({ name, credentials }) => [name, credentials.map(({ mechanism }) => mechanism).join(", ")])
    print(renderTable([{ title: "USER" }, { title: "MECHANISMS" }], rows))
  }
  return 0
}

export async function remove(parsed: Parsed): Promise<number> {
  const name = nameOf(parsed)
  const done = await withClient(parsed, (client) =>
    runChange(parsed, deleteUser, client, { call: "deleteUser", user: name })
  )
  if (done !== undefined) print(`User ${name} removed.`)
  return 0
}
