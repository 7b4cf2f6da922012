/** Every test file belongs to exactly one Vitest project, and CI runs every project exactly once. */
import { readFileSync } from "node:fs"
import { relative, resolve, sep } from "node:path"
import { afterAll, expect, it } from "vitest"
import { createVitest } from "vitest/node"
import { listFiles } from "./Source.ts"

const root = resolve(import.meta.dirname, "../..")
const read = (path: string): string => readFileSync(resolve(root, path), "utf8")

const vitest = await createVitest({ root, watch: false })
afterAll(() => vitest.close())

it("every test file belongs to exactly one project", async () => {
  const specifications = await vitest.globTestSpecifications()
  const found = specifications.map(({ moduleId }) => relative(root, moduleId).replaceAll(sep, "/"))
  const files = listFiles("packages", "test").filter(
    (path) => /\.test\.tsx?$/.test(path) && !path.startsWith("test/install/projects/")
  )
  expect(found.toSorted()).toEqual(files)
})

it("`npm test` and the calls of `npm run test:all` in CI run every project exactly once", () => {
  const { scripts } = JSON.parse(read("package.json"))
  expect(scripts["test:all"]).toBe("vitest run")
  const commands = [scripts.test, ...(read(".ci/run").match(/^[^#\n]*npm run test:all.*$/gm) ?? [])]
  const selected = commands.flatMap((command) => command.match(/(?<=--project )[\w-]+/g) ?? ["all of them"])
  expect(selected.toSorted()).toEqual(vitest.projects.map(({ name }) => name).toSorted())
})
