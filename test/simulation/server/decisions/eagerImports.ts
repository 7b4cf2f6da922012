/** Makes the lazy imports of a node's handlers static, because no promise settles while virtual time runs. */
import { registerHooks } from "node:module"

const HANDLING = /\/packages\/server\/src\/(handlers|progress)\//
const LAZY_IMPORT = /Effect\.promise\(\(\) => import\(("[^"]+")\)\)/g

registerHooks({
  load: (url, context, next) => {
    const loaded = next(url, context)
    if (!HANDLING.test(url)) return loaded
    const imports: Array<string> = []
    const text = Buffer.from(loaded.source as Uint8Array).toString()
    const source = text.replace(LAZY_IMPORT, (_, specifier) => {
      const name = `eager${imports.length}`
      imports.push(`import * as ${name} from ${specifier}`)
      return `Effect.succeed(${name})`
    })
    return { ...loaded, source: [source, ...imports].join("\n") }
  }
})
