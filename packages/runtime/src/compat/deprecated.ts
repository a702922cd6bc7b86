// Exports of earlier releases that the servers no longer use.
import { setFlagsFromString } from 'node:v8'

/**
 * Keeps the young generation of the heap at its present size.
 * @deprecated Use `tuneCollector`, which does so while the process is quiet.
 * @internal
 */
export function keepYoungGenerationSmall(): void {
  setFlagsFromString('--semi-space-growth-factor=1')
  // V8 rejects a code cache that was saved at exit under other flags than a start has.
  process.prependOnceListener('exit', () => setFlagsFromString('--semi-space-growth-factor=2'))
}
