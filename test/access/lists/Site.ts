/** A secured broker with the super user `root`, the user `shop`, and its audit log. */
import { type KafkaClient, makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect } from "effect"
import { expect, onTestFinished, vi } from "vitest"
import { fileWith } from "../../../packages/plans/test/apply/Files.ts"
import { commandLine } from "../../support/CommandLine.ts"

export const TEAM = ["all --topic shop.*", "all --group shop.*"]

/** `grants` are the arguments of `acl add shop`. All sites of a test share one log. */
export async function startSite(grants: ReadonlyArray<string>, config: Record<string, string> = {}) {
  const log = vi.spyOn(console, "error").mockImplementation(() => {})
  const broker = await startBroker({
    adminPort: 0,
    logLevel: "info",
    schemaRegistry: true,
    users: { root: "secret", shop: "secret", nobody: "secret" },
    config: { "authorizer.class.name": "standard", "super.users": "User:root", ...config }
  })
  onTestFinished(async () => {
    await broker[Symbol.asyncDispose]()
    log.mockRestore()
  })
  const password = fileWith("secret")
  const run = async (user: string, line: string, ...more: ReadonlyArray<string>): Promise<string> => {
    const login = ["-b", broker.bootstrap, "--user", user, "--password-file", password]
    const { code, stdout, stderr } = await commandLine(...line.split(" "), ...more, ...login)
    expect(code, `${line}: ${stdout}${stderr}`).toBe(0)
    return stdout + stderr
  }
  const as = <A, E>(user: string, use: (client: KafkaClient) => Effect.Effect<A, E>): Promise<A> => {
    const client = makeKafkaClient({ bootstrap: broker.bootstrap, login: { user, password: "secret" } })
    return Effect.runPromise(Effect.scoped(Effect.flatMap(client, use)))
  }
  /** The log keeps its order, so it is complete once it has a later denial. */
  const denials = async (): Promise<ReadonlyArray<string>> => {
    const all = () => log.mock.calls.map((words) => words.join(" ")).filter((line) => line.includes("was denied"))
    await as("nobody", (client) => client.metadata(["last"]))
    await expect.poll(() => all().join()).toContain("User:nobody")
    return all().filter((line) => !line.includes("User:nobody"))
  }
  for (const grant of grants) await run("root", `acl add shop ${grant}`)
  return { broker, password, run, as, denials }
}
