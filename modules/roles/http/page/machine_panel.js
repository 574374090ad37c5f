/* The panel of one machine. */

function listMachineFacts({addr, roles, words, gone, boot}) {
    return {Address: addr, Roles: roles.join(", "), State: words.join(", "), Services: gone?.services.join(", "),
        [gone?.stopped ? "Shut down" : "Failed"]: gone && formatTime(gone.time_ms), Started: boot && formatTime(1000 * boot)};
}

const findOpenHost = () => findMachine(view.member)?.name ?? view.member;

/* Returns {host, version, instances} for the open panel, or null. */
async function readOpenMachine() {
    const [host, version, loaded] = [findOpenHost(), catalog.version, sources.machine.value];
    if (!host) return null;
    return loaded?.host === host && loaded.version === version ? loaded : {host, version, instances: await getInstances("host", host)};
}

function showMachinePanel() {
    const called = view.member;
    $("member").hidden = !called || !sources.members.updatedAt;
    if ($("member").hidden) return;
    const member = findMachine(called);
    const isLoading = sources.machine.value?.host !== findOpenHost();
    if (isLoading && !sources.machine.error) sources.machine.read();
    const all = sorted(isLoading ? unwellOn(findOpenHost()) : sources.machine.value.instances, one => `${rank(one.state)} ${one.service}`);
    const shown = {facts: member && listMachineFacts(member), instances: all.slice(0, INSTANCES), omitted: all.length - INSTANCES, isLoading,
        needsDoctor: member && member.mark !== "ok" && !member.gone};
    fill($("member"), [shown], () => called, () => make("div"), row => row.replaceChildren(
        make("div", {class: "title"}, make("h3", {id: "member-name"}, name(called)), link("find", called, "Show events"),
            make("button", {type: "button", onclick: () => navigate({member: ""})}, "Close")),
        ...member ? [makeFacts(shown.facts)] : isLoading ? [] : [make("p", {class: "soft"}, all.length ? "The host is not a member." : "Machine not found.")],
        make("ul", {class: "instances"}, ...shown.instances.map(one => makeInstanceRow(one, "service")), ...makeOmittedRows(shown.omitted),
            ...isLoading ? [makeLoadingRow()] : []),
        ...shown.needsDoctor ? [command("hivemind doctor", member.name)] : []));
}
