// @coppice/langgraph: a LangGraph checkpointer that keeps two workers from continuing the same thread.
export { CoppiceSaver, type CoppiceSaverOptions } from './saver.ts'
