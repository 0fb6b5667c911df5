// Where the programs of a PostgreSQL server are, or else why the tests that need one are skipped.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const found = spawnSync("python3", ["-m", "support.neighbours", "postgres"], { cwd: fileURLToPath(new URL("../../tests/system", import.meta.url)), encoding: "utf8" });

export const postgres = { programs: found.stdout.trim(), absence: found.status !== 0 && found.stderr.trim() };
