/** Authorization guards for the APIs that describe, alter and delete a share group's offsets. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { AlterShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/91_AlterShareGroupOffsets.ts"
import { DeleteShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/92_DeleteShareGroupOffsets.ts"
import { Operation, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { dataGuard, failure, type Guard, guard, partition } from "./Guard.ts"

const GROUP_DENIED = failure(ErrorCode.GROUP_AUTHORIZATION_FAILED)
const TOPIC_DENIED = failure(ErrorCode.TOPIC_AUTHORIZATION_FAILED)

const describeOffsets = dataGuard(DescribeShareGroupOffsetsApi, (request, access) => {
  const checked = request.groups.map(({ groupId, topics }) => {
    if (!access.mayGroup(Operation.DESCRIBE, groupId)) return { groupId, allowed: undefined, denied: [] }
    const [kept, rejected] = partition(topics ?? [], ({ topicName }) => access.mayTopic(Operation.DESCRIBE, topicName))
    const denied = rejected.map(({ topicName, partitions }) => ({
      topicName,
      partitions: partitions.map((partitionIndex) => ({ partitionIndex, startOffset: -1, ...TOPIC_DENIED }))
    }))
    return { groupId, allowed: { groupId, topics: topics && kept }, denied }
  })
  return {
    request: { groups: checked.flatMap(({ allowed }) => allowed ?? []) },
    finish: (response) => {
      let next = 0
      const groups = checked.map(({ groupId, allowed, denied }) => {
        if (allowed === undefined) return { groupId, errorCode: GROUP_DENIED.errorCode }
        const group = response.groups![next++]!
        if (group.errorCode !== ErrorCode.NONE) return group
        const visible = (group.topics ?? []).filter(({ topicName = "" }) =>
          access.sees(Operation.DESCRIBE, ResourceType.TOPIC, topicName)
        )
        return { ...group, topics: [...visible, ...denied] }
      })
      return { ...response, groups }
    }
  }
})

const alterOffsets = guard(AlterShareGroupOffsetsApi, (request, access) => {
  if (!access.mayGroup(Operation.READ, request.groupId)) return { response: GROUP_DENIED }
  const [topics, rejected] = partition(request.topics, ({ topicName }) => access.mayTopic(Operation.READ, topicName))
  const denied = rejected.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...TOPIC_DENIED }))
  }))
  return {
    request: { ...request, topics },
    finish: (response) =>
      response.errorCode === ErrorCode.NONE
        ? { ...response, responses: [...denied, ...(response.responses ?? [])] }
        : response
  }
})

const deleteOffsets = guard(DeleteShareGroupOffsetsApi, (request, access) => {
  if (!access.mayGroup(Operation.DELETE, request.groupId)) return { response: GROUP_DENIED }
  const [topics, rejected] = partition(request.topics, ({ topicName }) => access.mayTopic(Operation.READ, topicName))
  const denied = rejected.map(({ topicName }) => ({ topicName, ...TOPIC_DENIED }))
  return {
    request: { ...request, topics },
    finish: (response) =>
      response.errorCode === ErrorCode.NONE
        ? { ...response, responses: [...denied, ...(response.responses ?? [])] }
        : response
  }
})

export const SHARE_OFFSET_GUARDS: ReadonlyArray<Guard> = [describeOffsets, alterOffsets, deleteOffsets]
