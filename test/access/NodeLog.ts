import { format } from "node:util"
import type { NodeOptions } from "../support/Site.ts"

/** The log of a node in the test's process. */
export class NodeLog {
  readonly messages: Array<string> = []
  /** The messages with their errors and annotations. */
  text = ""

  readonly options: NodeOptions = {
    logLevel: "info",
    observer: {
      log: ({ message, errors, annotations }) => {
        this.messages.push(message.join(" "))
        this.text += format("%o %o %o\n", message, errors, annotations)
      },
      spans: undefined,
      sample: 0,
      metrics: undefined,
      attached: () => {}
    }
  }
}
