import { Plus, Wrench } from "lucide-react";
import { lazy, Suspense, useState } from "react";
import { usePermissions } from "../api/session";

const MaintenanceDialog = lazy(() => import("./MaintenanceDialog"));

/** Starts or schedules maintenance. Without `ids`, its dialog asks for the resources. Hidden without write access. */
export function MaintenanceButton({ ids, done }: { ids?: string[]; done?: () => void }) {
  const [isOpen, setOpen] = useState(false);
  if (!usePermissions().canWrite) return null;
  return (
    <>
      <button type="button" className={ids ? undefined : "primary"} onClick={() => setOpen(true)}>
        {ids ? <Wrench /> : <Plus />}
        {ids ? "Maintenance" : "Add maintenance"}
      </button>
      <Suspense>{isOpen && <MaintenanceDialog ids={ids} done={done} close={() => setOpen(false)} />}</Suspense>
    </>
  );
}
