// The tests of one file often share a cluster, which a failed test leaves in an unknown state. The remaining tests of
// that file are therefore skipped, so that one fault is reported once, and causes no series of timeouts.
import { beforeEach } from 'vitest'

let failed: string | undefined

beforeEach(({ task, skip, onTestFailed }) => {
  skip(failed !== undefined, `not run, because "${failed}" has failed`)
  onTestFailed(() => void (failed = task.name))
})
