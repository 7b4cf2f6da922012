/** The command line that tests start. */
import { resolve } from "node:path"

const CLI = resolve(import.meta.dirname, "../../packages/cli")

/** Runs the sources, even if the bundle is current. */
export const SOURCE_LAUNCHER: string = resolve(CLI, "src/Main.ts")

/** A copy of the published package in the process tests (`bundleSetup.ts`), and the checkout's launcher everywhere else. */
export const LAUNCHER: string = process.env.TEST_LAUNCHER ?? resolve(CLI, "bin/chronik-effect.js")
