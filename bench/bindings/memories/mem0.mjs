import { Memory } from "mem0ai/oss";

const model = { provider: "openai", config: { apiKey: "none", baseURL: process.env.MODEL_URL } };
const vectorStore = { provider: "memory", config: { dimension: 384, dbPath: "vectors.sqlite" } };
const memory = new Memory({ embedder: model, llm: model, vectorStore, historyDbPath: "history.sqlite" });
export const remember = (text) => memory.add(text, { userId: "ann", infer: false });
export const recall = async (word) => (await memory.search(word, { filters: { user_id: "ann" }, topK: 5 })).results.map((one) => one.memory);
