/** `run`: runs a command with a test broker. The broker lives in this process, so it cannot be left behind. */

import { CliFailure } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { Parsed } from "../../args/Command.ts"
import { startChild } from "./Child.ts"
import { planOf } from "./Plan.ts"
import { Relays } from "./Relays.ts"
import { type RunBroker, startRunBroker } from "./RunBroker.ts"
import { commandEnv, readEnvFiles, rejectOtherBrokers } from "./Variables.ts"

export async function run(parsed: Parsed): Promise<number> {
  // A closed stderr must not take the broker away from the command.
  stderr.onError(() => {})
  const plan = await planOf(parsed, process.env)
  plan.warnings.forEach(warn)
  const files = readEnvFiles()
  rejectOtherBrokers(process.env, files, parsed.flags.has("compose"))
  const broker = await startRunBroker(plan)
  const relays = new Relays()
  try {
    await relays.open(plan.fixedPorts)
    const { env, warnings } = commandEnv(process.env, broker, [...plan.fixedPorts.keys()], files)
    warnings.forEach(warn)
    const registry = broker.registry === undefined ? "" : `, schema registry on ${broker.registry}`
    stderr.print(`chronik-effect: Kafka on ${broker.brokers.join()}${registry}, console on http://${broker.admin}/`)
    const code = await runCommand(parsed.arguments, env, broker.failed)
    if (!broker.hadClients()) {
      const advice =
        plan.fixedPorts.size === 0
          ? "If the command expects a fixed port, pass --kafka-port or --compose."
          : "Check which address the command connects to."
      warn(`No Kafka client used the broker. ${advice}`)
    }
    return code
  } finally {
    relays.close()
    await broker.close()
  }
}

/** Resolves with the command's exit code. If the broker fails, it stops the command and rejects. */
export async function runCommand(
  words: ReadonlyArray<string>,
  env: NodeJS.ProcessEnv,
  failed: RunBroker["failed"]
): Promise<number> {
  const child = await startChild(words, env)
  const outcome = await Promise.race([failed, child.exited])
  await child.stop()
  if (typeof outcome === "string") throw new CliFailure(`The broker failed, so the command was stopped: ${outcome}`)
  return outcome
}
