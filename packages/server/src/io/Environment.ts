/** Access to this process's environment variables and files, for settings that refer to them. */
import { readFileSync } from "node:fs"
import type { ConfigEnvironment } from "@chronik-effect/core/config/ConfigProviders.ts"
import * as Result from "effect/Result"
import { codeOf, reasonOf } from "./Thrown.ts"

export const processEnvironment: ConfigEnvironment = {
  env: process.env,
  readText: (path) =>
    Result.try({
      try: () => readFileSync(path, "utf8"),
      catch: (error) => `${path} cannot be read (${codeOf(error) ?? reasonOf(error)})`
    })
}
