/** Finds import cycles of any length. Type imports and dynamic imports count. */
import { posix } from "node:path"
import { type FileImport, importsOf, type Problems, where } from "./checks.ts"
import { OWNERS } from "./Layers.ts"
import type { Source } from "./Source.ts"

type Edge = readonly [from: string, to: string, where: string]

const edgesOf = (
  sources: ReadonlyArray<Source>,
  counts: (found: FileImport) => boolean = () => true
): ReadonlyArray<Edge> =>
  sources.flatMap((source) =>
    importsOf(source)
      .filter(counts)
      .map(({ target, line }): Edge => [source.path, target, where(source, line)])
  )

/** Describes at least one cycle of each group of nodes that reach each other. */
function cyclesOf(edges: ReadonlyArray<Edge>): Problems {
  const unvisited = Map.groupBy(
    edges.filter(([from, to]) => from !== to),
    ([from]) => from
  )
  const problems: Array<string> = []
  const visit = (node: string, trail: ReadonlyArray<Edge>): void => {
    const start = trail.findIndex(([from]) => from === node)
    if (start >= 0) {
      const imports = trail.slice(start).map(([, to, line]) => `${line} imports ${to}`)
      problems.push(`Import cycle: ${imports.join(", ")}. Move what they share to a place below them.`)
    }
    const byTarget = new Map(unvisited.get(node)?.map((edge) => [edge[1], edge]))
    unvisited.delete(node)
    for (const [to, edge] of byTarget) visit(to, [...trail, edge])
  }
  for (const node of unvisited.keys()) visit(node, [])
  return problems
}

/** Shortens both paths to the first part in which they differ. */
function betweenSiblings([from, to, line]: Edge): Edge {
  const [own, other] = [from.split("/"), to.split("/")]
  const depth = own.findIndex((part, index) => part !== other[index]) + 1
  return [own.slice(0, depth).join("/"), other.slice(0, depth).join("/"), line]
}

/** Each folder is checked twice: with only its own files, and together with its subfolders. */
export function folderCycleProblems(sources: ReadonlyArray<Source>): Problems {
  const edges = edgesOf(sources).filter(([from, to]) => posix.dirname(from) !== posix.dirname(to))
  const alone = cyclesOf(edges.map(([from, to, line]) => [posix.dirname(from), posix.dirname(to), line]))
  return alone.length > 0 ? alone : cyclesOf(edges.map(betweenSiblings))
}

export const fileCycleProblems = (sources: ReadonlyArray<Source>): Problems =>
  cyclesOf(edgesOf(sources, ({ kind, target }) => kind !== "type" || !OWNERS.has(target)))
