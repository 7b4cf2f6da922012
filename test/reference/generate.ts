/** `npm run docs`: writes the generated pages and alert rules from the code, and the Helm chart's copies of `monitoring/`. */
import { mkdirSync, writeFileSync } from "node:fs"
import { dirname, join } from "node:path"
import { REPOSITORY } from "../tidy/Documents.ts"
import { REFERENCE_PAGES } from "./pages.ts"

for (const [path, render] of REFERENCE_PAGES) {
  mkdirSync(dirname(join(REPOSITORY, path)), { recursive: true })
  writeFileSync(join(REPOSITORY, path), render())
  console.log(`Wrote ${path}`)
}
