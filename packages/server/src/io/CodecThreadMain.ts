/**
 * The entry point of the codec thread: runs jobs one at a time and posts each result back to `CodecThread.ts`.
 *
 * It imports only the codecs and none of the broker, so the thread uses a few MB and starts in milliseconds.
 */
import { isMarkedAsUntransferable, parentPort } from "node:worker_threads"
import { type CodecJob, type CodecResult, runCodecJob } from "./CodecJobs.ts"

export interface CodecResponse {
  readonly result: CodecResult | undefined
  /** Why the job could not run. This says nothing about the input data. */
  readonly failure: string | undefined
}

parentPort?.on("message", (job: CodecJob) => {
  const response = responseOf(job)
  const memory = response.result?.bytes?.buffer
  // Small buffers share Node's buffer pool, which must stay in this thread, so they are copied instead of transferred.
  const isTransferable = memory instanceof ArrayBuffer && !isMarkedAsUntransferable(memory)
  parentPort?.postMessage(response, isTransferable ? [memory] : [])
})

function responseOf(job: CodecJob): CodecResponse {
  try {
    return { result: runCodecJob(job), failure: undefined }
  } catch (error) {
    return { result: undefined, failure: error instanceof Error ? error.message : String(error) }
  }
}
