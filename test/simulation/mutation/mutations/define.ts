/** Shorthands for defining the mutations that the server simulator must detect. */
import type { Edit, Mutation } from "../Mutation.ts"

/** Defines a mutation of `file`, which is relative to packages/. Random seeds must detect it, unless `rest` names a scenario. */
export const defineMutation = (
  name: string,
  rule: string,
  file: string,
  find: string,
  replace: string,
  rest: Partial<Mutation> = {}
): Mutation => ({
  name,
  rule,
  what: name,
  file: `packages/${file}`,
  find,
  replace,
  seedsMax: rest.scene === undefined ? 300 : 1,
  sets: [],
  ...rest
})

/** Returns a function that defines mutations of `rule`, each with the scenario that must detect it. */
export const mutationsOf =
  (rule: string) =>
  (
    name: string,
    file: string,
    find: string,
    replace: string,
    scene: string,
    also: ReadonlyArray<Edit> = []
  ): Mutation =>
    defineMutation(name, rule, file, find, replace, { scene, also })

/** Like `mutationsOf`, but takes the scenario first, so that several mutations can share it. */
export const mutationsByScene =
  (rule: string) =>
  (scene: string) =>
  (name: string, file: string, find: string, replace: string, also: ReadonlyArray<Edit> = []): Mutation =>
    defineMutation(name, rule, file, find, replace, { scene, also })
