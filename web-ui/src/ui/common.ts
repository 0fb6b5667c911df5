// Small modules that many views use. The bundler makes one file for each set of views that share a module, and a file costs
// more than these modules weigh. Nearly every view imports states.tsx, which imports this, so they share its file.
import "../health.tsx";
import "../history.ts";
import "../live.ts";
import "../manual.ts";
import "../pages.ts";
import "../stream/later.tsx";
import "./add-connection.tsx";
import "./bytes.tsx";
import "./danger.tsx";
import "./dialog.tsx";
import "./form.tsx";
import "./marked.tsx";
import "./save.ts";
import "./span.tsx";
import "./values.tsx";
