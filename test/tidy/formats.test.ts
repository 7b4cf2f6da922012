/** Code that writes the release's newest format instead of the cluster's would end an upgrade behind the operator's back. */
import { globSync } from "node:fs"
import { FORMATS, newestOf } from "@chronik-effect/core/metadata/Formats.ts"
import { FORMAT } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import { expect, it } from "vitest"
import { REPOSITORY, read } from "./Documents.ts"

it("uses the newest format only to check or announce what the release can read, and to decide an upgrade", () => {
  const users = globSync("packages/*/src/**/*.ts", { cwd: REPOSITORY })
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) => /^import \{[^}]*\b(FORMATS?|newestOf)\b/m.test(read(path)))
  expect(users.sort()).toEqual([
    "packages/server/src/cluster/BrokerLifecycle.ts",
    "packages/server/src/cluster/UpgradeAttempt.ts",
    "packages/server/src/config/Release.ts",
    "packages/server/src/salvage/Identity.ts",
    "packages/server/src/storage/directory/DirectoryFormat.ts",
    "packages/server/src/storage/directory/NodeFile.ts"
  ])
  expect(FORMAT).toBe(newestOf(FORMATS).format)
})
