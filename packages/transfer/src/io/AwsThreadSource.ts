/** The entry point of the thread for AWS credentials. The build replaces this module with one that inlines the program. */
export const awsThreadSource: URL = new URL("./AwsThreadMain.ts", import.meta.url)
