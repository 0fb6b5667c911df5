// The parts of the Stream view that are loaded when somebody first opens one.
export { StreamAlertDialog } from "../alerts/on-stream.tsx";
export { Around } from "./around.tsx";
export { Compare } from "./compare.tsx";
export { Erase } from "./erase.tsx";
export { CountBy, Declare } from "./proposal.tsx";
export { Upload } from "./upload.tsx";
export { ColumnChoice, TopValues } from "./values.tsx";
