/** The command line that tests start. */
import { resolve } from "node:path"

export const SOURCE_LAUNCHER: string = resolve(import.meta.dirname, "../../packages/cli/bin/chronik-effect.js")

/** The bundle in the process tests (`bundleSetup.ts`), and the sources everywhere else. */
export const LAUNCHER: string = process.env.TEST_LAUNCHER ?? SOURCE_LAUNCHER
