// Prints the line in which `status` and `doctor` state how many hosts may fail.
import type { GroupTolerance } from '@coppice/monitoring/diagnostics'
import { describeTolerance, isLessThanPromised } from '@coppice/monitoring/internal/helpers'
import { paint, print } from '../base/output.ts'

export function printTolerance(tolerance: GroupTolerance): void {
  const line = `failure tolerance: ${describeTolerance(tolerance)}`
  print(isLessThanPromised(tolerance) ? paint('yellow', line) : line)
}
