import { open } from "lockstep-docs";

const store = await open("memory");
const memory = store.memory({ user: "ann" });
export const remember = (text) => memory.remember(text);
export const recall = async (word) => (await memory.recall(word, { limit: 5 })).map((result) => result.text);
export const close = () => store.close();
