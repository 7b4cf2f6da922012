/** The bundler plugins that make the program start faster, or inline its other parts. */
import { createRequire, isBuiltin } from "node:module"
import { dirname, join } from "node:path"
import type { Plugin } from "rolldown"
import { buildConsole } from "../../console/build.ts"
import { bundledModules, bundler } from "./Bundler.ts"
import { posixId } from "./Checks.ts"

/** The Node modules that a broker loads at startup. */
export const STARTUP_BUILTINS = new Set(["node:fs", "node:net", "node:os", "node:path", "node:zlib", "node:module"])

/**
 * Loads Node modules as plain objects. An `import` reads every export, which triggers Node's lazy getters: the streams
 * of `fs` alone add 3 ms to startup. Getters are therefore left out.
 */
export const builtins: Plugin = {
  name: "builtins",
  resolveId: (id) => (STARTUP_BUILTINS.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !STARTUP_BUILTINS.has(name)) return undefined
    const fields = Object.entries(Object.getOwnPropertyDescriptors(createRequire(import.meta.url)(name)))
    const names = fields.filter(([key, field]) => "value" in field && /^[a-zA-Z_]\w*$/.test(key) && key !== "default")
    const exports = names.map(([key]) => `export const ${key} = builtin.${key}`)
    // Effect's NodeFileSystem calls one function through the getter `promises`.
    if (name === "node:fs")
      exports.push("export const promises = { readdir: (...a) => builtin.promises.readdir(...a) }")
    return [`const builtin = process.getBuiltinModule("${name}")`, ...exports, "export default builtin"].join("\n")
  }
}

/** Modules that are slow to load and rarely needed at startup. They are loaded on the first call. */
export const LAZY_BUILTINS = new Set(["node:crypto", "node:worker_threads"])

export const lazyBuiltins: Plugin = {
  name: "late-builtins",
  resolveId: (id) => (LAZY_BUILTINS.has(id) ? `\0${id}` : undefined),
  load: (id) => {
    const name = id.slice(1)
    if (!id.startsWith("\0") || !LAZY_BUILTINS.has(name)) return undefined
    const functions = Object.entries(createRequire(import.meta.url)(name)).filter(
      ([, value]) => typeof value === "function"
    )
    const exports = functions.map(
      ([key]) =>
        `export function ${key}(...given) { const all = builtin(); return new.target ? new all.${key}(...given) : all.${key}(...given) }`
    )
    return [`const builtin = () => process.getBuiltinModule("${name}")`, ...exports].join("\n")
  }
}

/**
 * Makes a CommonJS file load Node's modules without `require`, which is missing once a user's bundler has put the file
 * into an ES module.
 */
export const builtinsWithoutRequire: Plugin = {
  name: "builtins-without-require",
  renderChunk: (code) =>
    code.replace(/(?<![\w$.])require\("([\w:/]+)"\)/g, (call, name) =>
      isBuiltin(name) ? `process.getBuiltinModule("${name}")` : call
    )
}

/**
 * Inlines the program of each kind of thread as a string: a separate file would be lost if a user bundles `testing.js`
 * again.
 */
export const threadPrograms: Plugin = {
  name: "thread-programs",
  load: async (id) => {
    const kind = /\/src\/io\/(?:\w+\/)?(\w+)ThreadSource\.ts$/.exec(posixId(id))?.[1]
    if (kind === undefined) return undefined
    const input = join(dirname(id), `${kind}ThreadMain.ts`)
    // AWS's packages default to CommonJS, which cannot be tree-shaken, and whose `require` fails in a data URL.
    const resolve =
      kind === "Aws" ? { mainFields: ["module", "main"], conditionNames: ["module", "node", "import"] } : {}
    const build = await bundler({ input, platform: "node", resolve, treeshake: true })
    const { output } = await build.generate({ format: "esm", minify: true, comments: false, codeSplitting: false })
    await build.close()
    if (output.length !== 1) throw new Error(`${input} must be bundled into one chunk.`)
    // The plain text compresses better than the URL.
    const url = `"data:text/javascript," + encodeURIComponent(${JSON.stringify(output[0].code)})`
    return `export const ${kind.toLowerCase()}ThreadSource = new URL(${url})`
  }
}

/**
 * Copies each name that is imported from the two large chunks (`line` and `node`) into a constant at load time.
 * Otherwise each use is a lookup among a thousand exports and a getter call, which V8 cannot inline. Copying is safe,
 * because both chunks are fully initialized by then, and only simulations ever reassign an export (`runtime/Runtime`).
 */
export const hoistImports: Plugin = {
  name: "taken-once",
  renderChunk: (whole) =>
    ["require_line", "require_node"].reduce((code, chunk) => {
      const uses = new RegExp(`\\b${chunk}\\.([\\w$]+)`, "g")
      const names = new Set(Array.from(code.matchAll(uses), ([, name]) => name))
      const taken = [...names].map((name) => `const ${chunk}_${name} = ${chunk}.${name};`).join("")
      const loaded = new RegExp(`^const ${chunk} = require\\(.*$`, "m")
      if (names.size > 0 && !loaded.test(code))
        throw new Error(`A chunk uses ${chunk}, but the line that requires it was not found.`)
      return code.replace(uses, `${chunk}_$1`).replace(loaded, (line) => line + taken)
    }, whole)
}

/** Puts the web console's files into a chunk that is loaded when the console is first opened. */
export const consoleFiles: Plugin = {
  name: "console-files",
  load: async (id) => {
    if (!posixId(id).endsWith("/server/src/admin/http/ConsoleFiles.ts")) return undefined
    const { files, moduleIds } = await buildConsole()
    for (const moduleId of moduleIds) bundledModules.add(moduleId)
    return `const files = ${JSON.stringify(files)}\nexport const consoleFiles = () => Promise.resolve(files)`
  }
}

const PRIVATE_METHOD = /^\s*(?:static |async |get |\*)*#(\w+)\(/gm
const DISGUISE = "__private__"

/** The minifier always shortens private names. Stack traces need those of methods, so they pass it as public ones. */
export const keepPrivateMethods: Plugin = {
  name: "keep-private-methods",
  renderChunk(code) {
    const methods = new Set(Array.from(code.matchAll(PRIVATE_METHOD), ([, name]) => name))
    return code.replace(/(?<=[\s.*(])#(\w+)/g, (whole, name) => (methods.has(name) ? DISGUISE + name : whole))
  },
  generateBundle(_, bundle) {
    for (const file of Object.values(bundle)) if (file.type === "chunk") file.code = file.code.replaceAll(DISGUISE, "#")
  }
}
