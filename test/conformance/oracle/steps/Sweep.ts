/**
 * Sends one plausible request to every shared API in every version.
 */
import { apis } from "@chronik-effect/core/protocol/ApiKeys.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ClusterModel } from "../ClusterModel.ts"
import { sampleRequest } from "../SampleRequests.ts"

export const sweep = async (model: ClusterModel): Promise<void> => {
  const topic = await model.createTopic(2, {})
  const batch = buildBatch([{ key: null, value: Buffer.from("one"), timestamp: model.run.startedMs - 200_000_000 }])
  for (const [key, { min, max }] of model.run.offered) {
    const api = apis.get(key)!
    for (let version = min; version <= max; version++) {
      if (!api.serves(version)) continue
      const about = { topic: topic.name, groupId: `${model.prefix}sweep-${key}-${version}`, topicId: topic.id }
      await model.run.ask(api, sampleRequest(api.name, about, batch) as object, { version })
    }
  }
  await model.deleteTopic(topic)
}
