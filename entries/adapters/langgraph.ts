// Coppice checkpointer for LangGraph that keeps two workers from continuing the same thread.
export { CoppiceSaver } from '../../adapters/langgraph/src/index.ts'
export type { CoppiceSaverOptions } from '../../adapters/langgraph/src/index.ts'
