/** The entry point of the thread that parses and compares large schemas (`RulesThread.ts`). */
import { parentPort } from "node:worker_threads"
import { loadFormat } from "@chronik-effect/schemas/rules/Formats.ts"
import type { RuleJob } from "@chronik-effect/schemas/rules/RuleJob.ts"

parentPort?.on("message", async (job: RuleJob) => parentPort?.postMessage((await loadFormat(job.type))(job)))
