/** The one way to run the bundler, so that the license notices and the SBOM miss no module of any output. */
import { type InputOptions, type Plugin, type RolldownBuild, rolldown } from "rolldown"
import manifest from "../../../package.json" with { type: "json" }
import { checkNode } from "../bin/checkNode.js"

/** The first statement of each library. */
export const NODE_CHECK = `;(${checkNode})("${manifest.engines.node}", (message) => { throw new Error(message) });`

/** The ids of the modules in all outputs so far. */
export const bundledModules: Set<string> = new Set()

const recordModules: Plugin = {
  name: "record-modules",
  generateBundle(_, bundle) {
    for (const file of Object.values(bundle))
      if (file.type === "chunk") for (const id of file.moduleIds) bundledModules.add(id)
  }
}

export const bundler = (options: InputOptions): Promise<RolldownBuild> =>
  rolldown({
    ...options,
    // With `using` in a library's file, an older Node would report a syntax error before `NODE_CHECK` could run.
    transform: { target: "es2025" },
    plugins: [options.plugins, recordModules],
    logLevel: "warn"
  })
