// The static embedding model in a directory, which the library runs.
import { homedir } from "node:os";
import type { Binary } from "bson";
import type { Connection } from "./connection";
import { Embedder } from "./embedder";

export async function localEmbedder(connection: Connection, path: string): Promise<Embedder> {
  const directory = path.replace(/^~(?=\/|$)/, () => homedir());
  const { model } = await connection.run({ embed: directory });
  const embed = async (texts: string[]) => {
    const { vectors } = await connection.run({ embed: directory, texts });
    return vectors.map((vector: Binary) => vector.toFloat32Array());
  };
  return new Embedder({ model, embed });
}
