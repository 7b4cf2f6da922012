/** A stand-in for Node's slim image that needs no image registry: a minimal Debian, with this machine's Node and npm. */
import { cpSync, existsSync, mkdirSync, realpathSync, renameSync, rmSync, symlinkSync } from "node:fs"
import { homedir } from "node:os"
import { join } from "node:path"
import { output } from "./Engine.ts"

/** Returns the system's root folder, which is cached for each Node version. */
export async function baseSystem(): Promise<string> {
  const root = join(
    process.env.XDG_CACHE_HOME || join(homedir(), ".cache"),
    "chronik-effect",
    `base-${process.version}`
  )
  if (existsSync(root)) return root
  console.log(`Installing Debian in ${root}`)
  const draft = `${root}.tmp`
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(draft, { recursive: true })
  const packages = ["--variant=essential", "--include=libstdc++6,libatomic1,passwd"]
  await output(["unshare", "--mount", "mmdebstrap", ...packages, "bookworm", draft])
  await output(["chroot", draft, "useradd", "--uid", "1000", "--create-home", "node"])
  const npm = join(realpathSync(await output(["sh", "-c", "command -v npm"])), "../..")
  cpSync(npm, join(draft, "usr/local/lib/node_modules/npm"), { recursive: true, verbatimSymlinks: true })
  cpSync(process.execPath, join(draft, "usr/local/bin/node"))
  symlinkSync("../lib/node_modules/npm/bin/npm-cli.js", join(draft, "usr/local/bin/npm"))
  renameSync(draft, root)
  return root
}
