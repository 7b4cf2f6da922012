/** Access to this process's environment variables and files, for settings that refer to them. */

import { readFileSync } from "node:fs"
import type { ConfigEnvironment } from "@chronik-effect/core/config/ConfigProviders.ts"
import { lenientText } from "@chronik-effect/core/config/TextFile.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import * as Result from "effect/Result"

export const processEnvironment: ConfigEnvironment = {
  env: process.env,
  readText: (path) =>
    Result.try({
      try: () => lenientText(readFileSync(path)),
      catch: (error) => `${path} cannot be read (${codeOf(error) ?? reasonOf(error)})`
    })
}
