// Uses the client that NSwag generates. The argument is the URL of a node.
using System;
using System.Linq;
using Holdfast;
using Newtonsoft.Json;

var direct = new System.Net.Http.HttpClientHandler { UseProxy = false };
var client = new Client(new System.Net.Http.HttpClient(direct)) { BaseUrl = args[0] };
const string Name = "jobs/nightly";
const long DeadlineMs = 60_000;

var grant = await client.AcquireAsync(
    Name, null, null, "first", null, DeadlineMs, null, new() { Ttl_ms = 600_000, Wait_ms = 60_000 });
var held = await client.GetAsync(Name, null, null, null, null, DeadlineMs, null);
Error busy = null;
try
{
    await client.AcquireAsync(Name, null, null, "second", null, DeadlineMs, null, new());
}
catch (ApiException<Error> refusal)
{
    busy = refusal.Result;
}

// Each of these throws if it cannot read the response.
await client.RenewAsync(grant.Lease_id, null, DeadlineMs, null, new());
await client.ExplainAsync(Name, "first", null, null, DeadlineMs, null);
await client.SearchAsync(null, null, null, null, null, null, null, null, null, null, DeadlineMs, null);
await client.StatusAsync(null);
await client.HealthAsync(null);

var audit = await client.AuditAsync(Name, grant.Revision, null, 30_000, null, DeadlineMs, null);
await client.ReleaseAsync(grant.Lease_id, null, null, null, DeadlineMs, null);
var free = await client.GetAsync(Name, null, null, null, null, DeadlineMs, null);
var later = JsonConvert.DeserializeObject<Error>(
    """{"error":{"code":"LATER","message":"","retryable":false,"outcome":"none","later":1}}""");

Console.WriteLine(JsonConvert.SerializeObject(new
{
    token = grant.Fencing_token,
    held = grant.Held,
    holders = new[] { held.Holder.Fencing_token, busy.Error1.Holder.Fencing_token, free.Holder?.Fencing_token },
    words = new[] { grant.Mode, audit.Events.First().Type, busy.Error1.Code, later.Error1.Code },
}));
