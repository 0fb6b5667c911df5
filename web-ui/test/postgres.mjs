// Where the programs of a PostgreSQL server are, or else why the tests that need one are skipped.
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const found = spawnSync("python3", [fileURLToPath(new URL("../../tests/system/neighbours.py", import.meta.url)), "postgres"], { encoding: "utf8" });

export const postgres = { programs: found.stdout.trim(), absence: found.status !== 0 && found.stderr.trim() };
