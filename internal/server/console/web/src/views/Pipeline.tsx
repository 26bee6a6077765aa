import { useQuery } from "../api/hooks";
import { api } from "../api/routes";
import type { Graph } from "../api/schema";
import { href } from "../lib/route";
import { hasNoData } from "../lib/standby";
import { usagesOf } from "../lib/usage";
import { Empty, Loaded } from "../ui/feedback";
import { Card, Page, Tabs } from "../ui/layout";
import { Operators } from "./Operators";
import type { ViewProps } from "./props";
import { RelationGraph } from "./RelationGraph";
import { RelationTable } from "./RelationTable";

export function Pipeline({ route: { path }, status, catalog }: ViewProps) {
  const graph = useQuery(api.graph(), 2000);
  const showsOperators = !catalog.file || path[0] === "operators";

  function content(data: Graph) {
    if (data.nodes.length === 0 || hasNoData(status)) {
      return (
        <Card>
          <Empty title={hasNoData(status) ? "This standby has no data open" : "The pipeline is not running"} />
        </Card>
      );
    }
    if (showsOperators) return <Operators graph={data} catalog={catalog} />;
    const usages = usagesOf(data, catalog);
    return (
      <>
        <RelationGraph usages={usages} status={status} />
        <Card>
          <RelationTable usages={usages} status={status} />
        </Card>
      </>
    );
  }

  const tabs = [
    { name: "Tables and views", href: href(["pipeline"]), current: !showsOperators },
    { name: "Operators", href: href(["pipeline", "operators"]), current: showsOperators },
  ];
  return (
    <Page
      title="Pipeline"
      note="Rates and shares of time cover the last 10 seconds."
      actions={catalog.file && <Tabs label="Level of detail" tabs={tabs} />}
    >
      <Loaded from={graph}>{content}</Loaded>
    </Page>
  );
}
