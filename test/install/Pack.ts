import { dirname, join } from "node:path"
import { REPOSITORY, run } from "./InstallEnvironment.ts"

/** Builds the package if its sources have changed, packs it into `folder`, and returns the tarball's path. */
export async function pack(folder: string): Promise<string> {
  const place = { cwd: REPOSITORY, node: dirname(process.execPath) }
  await run("node", ["packages/cli/prepare.js", "--if-changed"], place)
  const [{ filename }] = JSON.parse(
    await run("npm", ["pack", "--json", "--ignore-scripts", "--pack-destination", folder], place)
  )
  return join(folder, filename)
}
