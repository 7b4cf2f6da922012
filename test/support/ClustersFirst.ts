/** Starts the long tests first, so that no worker runs alone at the end. In a fresh clone Vitest only knows the size of each file. */
import { BaseSequencer, type TestSpecification } from "vitest/node"

/** Short files in these folders run clusters for a long time. */
const LONG = /\/test\/(durability|acceptance)\//

export default class ClustersFirst extends BaseSequencer {
  override async sort(files: Array<TestSpecification>): Promise<Array<TestSpecification>> {
    const rank = ({ moduleId }: TestSpecification): number => (LONG.test(moduleId) ? 0 : 1)
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b))
  }
}
