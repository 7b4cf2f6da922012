/** Access to this process's environment variables and files, for settings that refer to them. */

import type { ConfigEnvironment } from "@chronik-effect/core/config/ConfigProviders.ts"
import { decodeText } from "@chronik-effect/core/config/TextFile.ts"
import { readWholeFile } from "@chronik-effect/platform/files/WholeFile.ts"
import { codeOf, reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import * as Result from "effect/Result"

export const processEnvironment: ConfigEnvironment = {
  env: process.env,
  readText: (path) =>
    Result.try({
      try: () => readWholeFile(path),
      catch: (error) => `${path} cannot be read (${codeOf(error) ?? reasonOf(error)})`
    }).pipe(Result.flatMap((bytes) => Result.mapError(decodeText(bytes), (why) => `${path} ${why}. Save it as UTF-8`)))
}
