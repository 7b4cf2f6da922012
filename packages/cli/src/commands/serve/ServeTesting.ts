/** `serve --testing`: runs the node under the test kit, in memory, with the testing calls on its admin port. */

import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { NodeConfigValues } from "@chronik-effect/server/config/NodeSettings.ts"
import type { RunningNode } from "@chronik-effect/server/config/StartReport.ts"
import { startNode } from "@chronik-effect/testkit/api/Broker.ts"
import type { BrokerOptions } from "@chronik-effect/testkit/api/Options.ts"
import type { Parsed } from "../../args/Command.ts"
import type { ResolvedSettings } from "../../settings/Sources.ts"
import { START_FLAGS } from "../../settings/StartFlags.ts"
import { checkSettings, testingOptions } from "../../settings/TestingSettings.ts"
import type { Mode } from "./Mode.ts"

async function start(config: NodeConfigValues, options: BrokerOptions): Promise<RunningNode> {
  const gate = { isClosed: false, isReady: false }
  const node = await startNode({ ...config, gate }, options, START_FLAGS).catch((cause: unknown) => {
    if (cause instanceof CliFailure) throw cause
    throw cause instanceof Error ? new CliFailure(cause.message, EXIT_FAILED, { cause }) : cause
  })
  gate.isReady = true
  const { harness, failed, callAdmin } = node
  const running = await node.start()
  return { ...running, report: { ...running.report, testing: true }, failed, callAdmin, close: () => harness.close() }
}

export function testingMode(parsed: Parsed, settings: ResolvedSettings): Mode {
  checkSettings(settings, "--testing")
  const options = testingOptions(parsed)
  return { values: { ...settings.values, durability: "ephemeral" }, startNode: (config) => start(config, options) }
}
