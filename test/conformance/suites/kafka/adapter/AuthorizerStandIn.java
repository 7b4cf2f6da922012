package adapter;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.AclDeleteResult.AclBindingDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;

/** Stands in for a broker's authorizer. It reads and changes ACLs with requests, and authorizes nothing itself. */
final class AuthorizerStandIn {
    /** Returns null if the node has no authorizer. */
    static Plugin<Authorizer> of(Node node) {
        if (node.configs().getOrDefault(NodeConfigs.AUTHORIZER, "").isEmpty()) return null;
        Authorizer authorizer = StandIn.of(Authorizer.class, call -> switch (call.name()) {
            case "acls" -> describe(node, call.argument(0));
            case "createAcls" -> create(node.cluster, call.argument(1));
            case "deleteAcls" -> delete(node.cluster, call.argument(1));
            default -> throw call.unavailable();
        });
        return Plugin.wrapInstance(authorizer, null, NodeConfigs.AUTHORIZER);
    }

    private static List<AclBinding> describe(Node node, AclBindingFilter filter) {
        DescribeAclsResponse response = node.call(new DescribeAclsRequest.Builder(filter).build());
        return DescribeAclsResponse.aclBindings(response.acls());
    }

    private static List<?> create(Cluster cluster, List<AclBinding> acls) throws Exception {
        cluster.admin().createAcls(acls).all().get();
        return acls.stream().map(acl -> completedFuture(AclCreateResult.SUCCESS)).toList();
    }

    private static List<?> delete(Cluster cluster, List<AclBindingFilter> filters) throws Exception {
        List<Object> results = new ArrayList<>();
        for (AclBindingFilter filter : filters) {
            var deleted = cluster.admin().deleteAcls(List.of(filter)).all().get();
            var result = new AclDeleteResult(deleted.stream().map(AclBindingDeleteResult::new).toList());
            results.add(completedFuture(result));
        }
        return results;
    }
}
